//! Tokens as PostgreSQL finds them.

use super::*;

/// A text and its tokens, without those that are a single blank.
const CASES: &[(&str, &str)] = &[
    (
        "The quick-brown fox, 42!",
        "asciiword:The | asciihword:quick-brown | hword_asciipart:quick | blank:- | hword_asciipart:brown | asciiword:fox | blank:,  | uint:42 | blank:!",
    ),
    (
        "foo-bar-baz x1-y2 1a-b",
        "asciihword:foo-bar-baz | hword_asciipart:foo | blank:- | hword_asciipart:bar | blank:- | hword_asciipart:baz | numhword:x1-y2 | hword_numpart:x1 | blank:- | hword_numpart:y2 | numhword:1a-b | hword_numpart:1a | blank:- | hword_asciipart:b",
    ),
    (
        "www.example.com/a/b?c=d#e http://a.co:80/x.html",
        "url:www.example.com/a/b?c=d#e | host:www.example.com | url_path:/a/b?c=d#e | protocol:http:// | url:a.co:80/x.html | host:a.co:80 | url_path:/x.html",
    ),
    ("jane.doe@example.com a@b", "email:jane.doe@example.com | asciiword:a | blank:@ | asciiword:b"),
    (
        "-12.5e3 +7 3.14 1.2.3 -1.2.3 1e5 .5",
        "sfloat:-12.5e3 | int:+7 | float:3.14 | version:1.2.3 | blank:- | version:1.2.3 | sfloat:1e5 | blank: . | uint:5",
    ),
    (
        "/usr/local/lib ./a.txt ../b ~/c .bashrc a/b.c",
        "file:/usr/local/lib | blank: . | file:/a.txt | blank: .. | file:/b | blank: ~ | file:/c | blank: . | asciiword:bashrc | file:a/b.c",
    ),
    (
        r#"<b>bold</b> <a href="x>y"> &amp; &#12; &#xff; &x"#,
        r#"tag:<b> | asciiword:bold | tag:</b> | tag:<a href="x>y"> | entity:&amp; | entity:&#12; | entity:&#xff; | blank:& | asciiword:x"#,
    ),
    (
        "<script>hidden text</script> shown <style a=b>p {}</style>",
        "tag:<script> | blank:hidden text | tag:</script> | asciiword:shown | tag:<style a=b> | blank:p {} | tag:</style>",
    ),
    (
        "<!-- a comment --> a < b <!-- open",
        "tag:<!-- a comment --> | asciiword:a | blank:<  | asciiword:b | blank:<! | blank:- | blank:-  | asciiword:open",
    ),
    (
        "naïve-été über_x",
        "hword:naïve-été | hword_part:naïve | blank:- | hword_part:été | word:über | blank:_ | asciiword:x",
    ),
    (
        "a.b.c a.b 1.example.com e-mail",
        "file:a.b.c | file:a.b | host:1.example.com | asciihword:e-mail | hword_asciipart:e | blank:- | hword_asciipart:mail",
    ),
    (
        "a--b -a- 'it''s'",
        "asciiword:a | blank:- | blank:- | asciiword:b | blank:- | asciiword:a | blank:- ' | asciiword:it | blank:'' | asciiword:s | blank:'",
    ),
    ("example.com", "host:example.com"),
    ("2021-03-04 10:20:30", "uint:2021 | int:-03 | int:-04 | uint:10 | blank:: | uint:20 | blank:: | uint:30"),
    (
        "foo-1.2 12-34-ab ab-12",
        "asciiword:foo | float:-1.2 | uint:12 | int:-34 | blank:- | asciiword:ab | asciiword:ab | int:-12",
    ),
    ("x:// ftp://host.org", "protocol:x:// | protocol:ftp:// | host:host.org"),
    (
        "a_b c%d e=f",
        "asciiword:a | blank:_ | asciiword:b | asciiword:c | blank:% | asciiword:d | asciiword:e | blank:= | asciiword:f",
    ),
    ("3com.net 4ever 5e 5e+ 6e+1", "host:3com.net | numword:4ever | numword:5e | numword:5e | blank:+  | sfloat:6e+1"),
    ("ab1.c-d.org/", "host:ab1.c-d.org | blank:/"),
    (
        "a-b.c-d_e",
        "asciihword:a-b | hword_asciipart:a | blank:- | hword_asciipart:b | blank:. | asciihword:c-d | hword_asciipart:c | blank:- | hword_asciipart:d | blank:_ | asciiword:e",
    ),
];

#[test]
fn tokens_are_postgresqls() {
    for (text, expected) in CASES {
        let tokens = Parser::new(text).filter(|token| token.text != " ");
        let found: Vec<String> = tokens.map(|token| format!("{}:{}", token.kind.alias(), token.text)).collect();
        assert_eq!(found.join(" | "), *expected, "{text}");
    }
}

proptest::proptest! {
    #[test]
    fn every_text_is_cut_to_its_end(text in r#"([a-z0-9<>&/@.:?_"' #;!~=+-]|é|script|<!--|-->){0,40}"#) {
        let whole = |token: &Token<'_>| !token.kind.is_whole();
        let joined: String = Parser::new(&text).filter(whole).map(|token| token.text).collect();
        proptest::prop_assert_eq!(joined, text);
    }
}
