//! Takes Plotly.js out of the `plotly` crate and compresses it, so that building the console needs nothing but Cargo.

use std::{env, error::Error, fs::File, io::Write, path::Path};

use flate2::{Compression, write::GzEncoder};

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo:rerun-if-changed=build.rs");
    let tags = plotly::Plot::offline_js_sources();
    let mut scripts = tags.split("</script>").filter_map(|tag| Some(tag.split_once('>')?.1));
    let script = scripts.find(|script| script.contains("* plotly.js v")).ok_or("the crate plotly has no Plotly.js")?;
    let file = File::create(Path::new(&env::var("OUT_DIR")?).join("plotly.js.gz"))?;
    let mut encoder = GzEncoder::new(file, Compression::default());
    encoder.write_all(script.as_bytes())?;
    encoder.finish()?;
    Ok(())
}
