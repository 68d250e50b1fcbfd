//! Bodies of functions as trees, and the errors of wrong ones.

use super::*;
use crate::tree::{DeclarationKind, Over, Query, Raised, StatementKind, Step, TypeName};

fn body(text: &str) -> Vec<StatementKind> {
    let function = parse(&format!("BEGIN {text} END")).unwrap_or_else(|error| panic!("{text}: {error}"));
    function.block.body.into_iter().map(|statement| statement.kind).collect()
}

fn message(text: &str) -> String {
    parse(text).expect_err(text).message().to_owned()
}

#[test]
fn declarations_are_read() {
    let text = "<<f>> DECLARE a int := 1; b t.c%TYPE; r t%ROWTYPE; x CONSTANT numeric(10, 2) NOT NULL DEFAULT 0;
                c SCROLL CURSOR (n int, m text) FOR SELECT n; d ALIAS FOR $1; BEGIN END f";
    let function = parse(text).expect("it parses");
    let kinds: Vec<DeclarationKind> = function.block.declarations.into_iter().map(|d| d.kind).collect();
    assert!(matches!(&kinds[0], DeclarationKind::Variable { default: Some(sql), .. } if sql.text == "1"));
    assert!(matches!(&kinds[1], DeclarationKind::Variable { of: TypeName::Like(path), .. } if path.len() == 2));
    assert!(matches!(&kinds[2], DeclarationKind::Variable { of: TypeName::RowOf(path), .. } if path == &["t"]));
    assert!(
        matches!(&kinds[3], DeclarationKind::Variable { of: TypeName::Named(name), constant: true, not_null: true, .. }
        if name == "numeric(10, 2)")
    );
    assert!(matches!(&kinds[4], DeclarationKind::Cursor { scroll: Some(true), arguments, .. } if arguments.len() == 2));
    assert!(matches!(&kinds[5], DeclarationKind::Alias(path) if path == &["$1"]));
}

#[test]
fn into_leaves_the_text_in_its_place() {
    let statements = body("SELECT a INTO STRICT x, r.f FROM t; INSERT INTO t VALUES (1) RETURNING id INTO y;");
    let StatementKind::Sql { text, into: Some(into) } = &statements[0] else { panic!("{statements:?}") };
    let words: Vec<&str> = text.text.split_whitespace().collect();
    assert_eq!((words.join(" ").as_str(), text.text.find("FROM")), ("SELECT a FROM t", Some(28)));
    assert_eq!((into.strict, into.targets.len(), into.targets[1].name.len()), (true, 2, 2));
    let StatementKind::Sql { text, into: Some(_) } = &statements[1] else { panic!("{statements:?}") };
    assert_eq!(text.text.trim_end(), "INSERT INTO t VALUES (1) RETURNING id");
}

#[test]
fn assignments_are_told_from_statements() {
    let statements = body("a := 1; b.c = 2; d[i + 1].e := 3; open := 4; $1 := 5;");
    assert!(statements.iter().all(|statement| matches!(statement, StatementKind::Assign { .. })), "{statements:?}");
    let StatementKind::Assign { target, .. } = &statements[2] else { panic!("{statements:?}") };
    assert!(matches!(&target.steps[..], [Step::Index { .. }, Step::Field(name)] if name == "e"));
}

#[test]
fn loops_tell_ranges_queries_and_cursors_apart() {
    let over = |text: &str| match body(text).remove(0) {
        StatementKind::Loop { over, .. } => over,
        other => panic!("{other:?}"),
    };
    assert!(matches!(over("FOR i IN REVERSE 10..f(1, 2) BY 2 LOOP END LOOP;"), Over::Integers { reverse: true, .. }));
    assert!(matches!(over("FOR a, b IN SELECT 1, 2 LOOP END LOOP;"), Over::Rows { targets, .. } if targets.len() == 2));
    let execute = over("FOR r IN EXECUTE 'select $1' USING 1, 2 LOOP NULL; END LOOP;");
    assert!(matches!(execute, Over::Rows { query: Query::Execute { using, .. }, .. } if using.len() == 2));
    assert!(
        matches!(over("FOR r IN c(1, n := 2) LOOP END LOOP;"), Over::Cursor { arguments, .. } if arguments.len() == 2)
    );
    assert!(matches!(over("FOREACH x SLICE 1 IN ARRAY a LOOP END LOOP;"), Over::Elements { slice: 1, .. }));
}

#[test]
fn raise_takes_every_form() {
    let statements = body(
        "RAISE; RAISE NOTICE 'a % 100%%', 1; RAISE division_by_zero; RAISE SQLSTATE 'AB123' USING MESSAGE = 'x', HINT = 'y';",
    );
    let raised = |at: usize| match &statements[at] {
        StatementKind::Raise(raise) => raise.what.clone(),
        other => panic!("{other:?}"),
    };
    assert!(matches!(raised(0), Raised::Nothing));
    assert!(matches!(raised(1), Raised::Message(_, values) if values.len() == 1));
    assert!(matches!(raised(2), Raised::Condition(code, _) if code == "22012"));
    assert!(matches!(raised(3), Raised::Condition(code, _) if code == "AB123"));
}

#[test]
fn errors_say_what_postgresql_says() {
    assert_eq!(message("BEGIN RAISE NOTICE '%'; END"), "too few parameters specified for RAISE");
    assert_eq!(message("BEGIN IF a; END IF; END"), "missing \"THEN\" at end of SQL expression");
    assert_eq!(message("BEGIN a := ; END"), "missing expression");
    assert_eq!(message("BEGIN x y z"), "syntax error at end of input");
    assert_eq!(message("<<a>> BEGIN END b"), "end label \"b\" differs from block's label \"a\"");
    assert_eq!(message("BEGIN EXCEPTION WHEN nonsense THEN END"), "unrecognized exception condition \"nonsense\"");
    let deep = format!("{}{}", "BEGIN ".repeat(1000), "END; ".repeat(1000));
    assert_eq!(message(&deep), "stack depth limit exceeded");
}

#[test]
fn lines_count_from_the_beginning_of_the_body() {
    let function = parse("\nBEGIN\n  NULL;\n  -- nothing\n  RETURN 1;\nEND").expect("it parses");
    let lines: Vec<u32> = function.block.body.iter().map(|statement| statement.line).collect();
    assert_eq!(lines, [3, 5]);
}
