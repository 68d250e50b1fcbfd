//! Links, and paths of the repository that pages name.

use super::{Page, code, root, title};

/// What stands in the parentheses of a line's links.
fn targets(line: &str) -> impl Iterator<Item = &str> {
    line.split("](").skip(1).filter_map(|rest| Some(rest.split_once(')')?.0))
}

/// The anchor that GitHub gives a heading.
fn anchor(title: &str) -> String {
    let kept = title.to_lowercase().replace(' ', "-");
    kept.chars().filter(|c| c.is_alphanumeric() || matches!(c, '-' | '_')).collect()
}

fn resolves(page: &Page, target: &str) -> bool {
    let (file, wanted) = target.split_once('#').unwrap_or((target, ""));
    let path = if file.is_empty() { page.path.clone() } else { page.path.with_file_name(file) };
    let has_anchor = |page: Page| page.prose.iter().filter_map(|line| title(line)).any(|title| anchor(title) == wanted);
    path.exists() && (wanted.is_empty() || has_anchor(Page::read(&path)))
}

#[test]
fn relative_links_resolve() {
    let mut broken = Vec::new();
    for page in Page::all() {
        let relative = page.prose.iter().flat_map(|line| targets(line)).filter(|target| !target.contains("://"));
        let dead = relative.filter(|target| !resolves(&page, target));
        broken.extend(dead.map(|target| format!("{}: {target}", page.path.display())));
    }
    assert!(broken.is_empty(), "{broken:#?}");
}

/// A word is taken for a path if it begins with a folder at the top of the repository.
#[test]
fn scripts_and_files_that_pages_name_exist() {
    let is_path = |word: &&str| {
        word.split_once('/').is_some_and(|(top, _)| top.starts_with(char::is_alphabetic) && root().join(top).is_dir())
    };
    let mut missing = Vec::new();
    for page in Page::all() {
        let scripts = page.blocks.iter().filter(|block| block.language == "sh").map(|block| block.text.as_str());
        let texts = page.prose.iter().flat_map(|line| code(line)).chain(scripts);
        let paths = texts.flat_map(str::split_whitespace).filter(is_path);
        let absent = paths.filter(|path| !root().join(path).exists());
        missing.extend(absent.map(|path| format!("{}: {path}", page.path.display())));
    }
    assert!(missing.is_empty(), "{missing:#?}");
}
