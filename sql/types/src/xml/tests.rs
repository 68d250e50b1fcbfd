//! What counts as XML, what a path finds in it, and how names are escaped.

use super::*;

fn is_content(text: &str) -> bool {
    check(text, Whole::Content).is_ok()
}

#[test]
fn what_is_well_formed_is_taken() {
    for text in [
        "",
        "abc",
        "<a/>",
        "<a b='1' c=\"2\">x<b/>&lt;&#65;&#x42;</a><c/>",
        "<a><![CDATA[<b>&]]></a>",
        "<!-- x --><?pi data?>",
        "<?xml version=\"1.0\" encoding=\"UTF-8\" standalone='yes'?><a/>",
        "<no:prefix/>",
        "<!DOCTYPE a [<!ENTITY e 'x'>]><a>&e;</a>",
    ] {
        assert!(is_content(text), "{text}");
    }
    for text in [
        "<a>",
        "</a>",
        "<a></b>",
        "<a b='1' b='2'/>",
        "<a b=1/>",
        "&",
        "&nothing;",
        "a < b",
        "<!-- a -- b -->",
        "<a/><!DOCTYPE a>",
        "<!DOCTYPE a><a/><b/>",
        "<?xml?><a/>",
        "\u{1}",
    ] {
        assert!(!is_content(text), "{text}");
    }
    assert!(!is_content(&"<a>".repeat(100_000)));
}

#[test]
fn documents_have_one_element() {
    assert!(is_document("<!-- x --> <a>b</a> <!-- y -->"));
    for text in ["", "abc", "<a/><b/>", "<a/>b"] {
        assert!(!is_document(text), "{text}");
    }
}

#[test]
fn paths_find_parts() {
    let document = "<l:d xmlns:l='u'><l:p id='1'>one</l:p><l:p id='2'/></l:d>";
    let found = |path: &str| find(path, document, &[("x", "u")]).unwrap_or_default();
    assert_eq!(found("//x:p/@id"), ["1", "2"]);
    assert_eq!(found("//x:p[2]"), ["<l:p xmlns:l=\"u\" id=\"2\"/>"]);
    assert_eq!(found("count(//x:p) = 2"), ["true"]);
    assert!(find("//y:p", document, &[]).is_err());
    assert!(find(&"(".repeat(5_000), document, &[]).is_err());
}

#[test]
fn names_are_escaped() {
    assert_eq!(element_name("a b", false), "a_x0020_b");
    assert_eq!(element_name("123", false), "_x0031_23");
    assert_eq!(element_name("xmlname", true), "_x0078_mlname");
}
