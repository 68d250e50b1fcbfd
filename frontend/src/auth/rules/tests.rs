//! Which rule a client meets.

use super::*;

fn rules(text: &str) -> RuleFile {
    let rules = parse(text).expect("good rules");
    RuleFile { path: PathBuf::new(), is_required: false, rules: RwLock::new(Some(rules)) }
}

async fn judged(rules: &RuleFile, address: &str, user: &str, database: &str) -> Result<Method, String> {
    let address = address.parse().expect("an address");
    let roles = [user.to_owned(), "staff".to_owned()];
    let applicant =
        Applicant { address, server: None, encrypted: false, certified: None, user, database, roles: &roles };
    rules.judge(&applicant, None).await.map_err(|error| error.message().to_owned())
}

#[tokio::test]
async fn the_first_rule_that_fits_decides() {
    let rules = rules(
        "local all all peer\n\
         hostssl all all all trust\n\
         host shop eve 10.0.0.0/8 reject\n\
         host shop,\"all\" all 10.1.0.0 255.255.0.0 md5\n\
         host sameuser +staff ::1/128 trust",
    );
    assert_eq!(judged(&rules, "10.1.2.3", "bob", "shop").await, Ok(Method::Password));
    assert_eq!(judged(&rules, "10.1.2.3", "bob", "all").await, Ok(Method::Password));
    assert_eq!(judged(&rules, "::1", "bob", "bob").await, Ok(Method::Trust));
    let refused = "for host \"10.1.2.3\", user \"eve\", database \"shop\", no encryption";
    let rejected = judged(&rules, "10.1.2.3", "eve", "shop").await;
    assert_eq!(rejected, Err(format!("pg_hba.conf rejects connection {refused}")));
    let unknown = judged(&rules, "10.2.2.3", "bob", "shop").await.expect_err("no rule fits");
    assert!(unknown.starts_with("no pg_hba.conf entry for host \"10.2.2.3\""), "{unknown}");
}

#[test]
fn mistakes_are_told_in_the_words_of_postgresql() {
    let told = |text: &str| Rule::read(lines(text).swap_remove(0)).expect_err("a mistake");
    for (line, error) in [
        ("hosts all", "invalid connection type \"hosts\""),
        ("host", "end-of-line before database specification"),
        ("host all", "end-of-line before role specification"),
        ("host all all", "end-of-line before IP address specification"),
        ("host all all 1.2.3.4", "end-of-line before netmask specification"),
        ("host all all 1.2.3.4/33 trust", "invalid CIDR mask in address \"1.2.3.4/33\""),
        ("host all all 1.2.3.4 ::1 trust", "IP address and mask do not match"),
        ("host all all all", "end-of-line before authentication method"),
        ("host all all all magic", "invalid authentication method \"magic\""),
        ("host all all all pam", "invalid authentication method \"pam\": not supported by this build"),
        ("host all all all cert", "cert authentication is only supported on hostssl connections"),
        ("host all all all md5 clientcert=verify-ca", "clientcert can only be configured for \"hostssl\" rows"),
        ("hostssl all all all md5 clientcert=1", "invalid value for clientcert: \"1\""),
        ("host all all all trust x", "authentication option not in name=value format: x"),
    ] {
        assert_eq!(told(line), error, "{line}");
    }
}

#[test]
fn a_rule_is_shown_with_its_netmask() {
    let shown = Rule::read(lines("host a,b +c 10.0.0.0/8 md5").swap_remove(0)).expect("a good rule").shown();
    assert_eq!((shown.line, shown.kind.as_deref(), shown.method.as_deref()), (Some(1), Some("host"), Some("md5")));
    assert_eq!((shown.address.as_deref(), shown.netmask.as_deref()), (Some("10.0.0.0"), Some("255.0.0.0")));
    assert_eq!((shown.databases, shown.users), (Some(vec!["a".into(), "b".into()]), Some(vec!["+c".into()])));
}

#[tokio::test]
async fn patterns_and_mapped_networks_match() {
    let rules = rules(
        "host all /^temp_ all reject\nhost \"/^old\\d{2,4}$\" all all reject\n\
         host all all ::ffff:10.0.0.0/104 reject\nhost all all all trust",
    );
    for (address, user, database, comes_in) in [
        ("::1", "temp_1", "shop", false),
        ("::1", "bob", "old24", false),
        ("10.1.2.3", "bob", "shop", false),
        ("11.1.2.3", "a_temp_1", "old2", true),
    ] {
        assert_eq!(judged(&rules, address, user, database).await.is_ok(), comes_in, "{address} {user} {database}");
    }
    let (_, error) = parse("host all /( all reject").expect_err("no pattern");
    assert!(error.starts_with("invalid regular expression \"(\""), "{error}");
}

#[test]
fn a_rule_that_is_not_applied_has_a_reason() {
    let full = idle::Setup { has_tls: true, has_client_ca: true, ..Default::default() };
    let password = idle::Setup { mode: crate::AuthMode::Password, ..full };
    for (text, setup, expected) in [
        ("host all all all reject", idle::Setup { mode: crate::AuthMode::Trust, ..full }, Some("--auth trust")),
        ("local all all reject", full, Some("Unix-domain socket")),
        ("hostgssenc all all all reject", full, Some("GSSAPI")),
        ("hostssl all all all reject", idle::Setup::default(), Some("--tls-cert")),
        ("hostssl all all all cert", idle::Setup { has_client_ca: false, ..full }, Some("--tls-client-ca")),
        ("hostssl all all all cert", full, None),
        ("host all all all trust", password, Some("--auth password")),
        ("host all all all reject", password, None),
        ("host replication all all reject", full, Some("physical")),
        ("host \"replication\" all all reject", full, None),
        ("host all all 10.0.0.* reject", full, Some("neither")),
        ("host all all 10.0.0.256 reject", full, Some("neither")),
        ("host all all db-1.example reject", full, None),
        ("# from C:\\\nhost all eve all reject", full, Some("backslash")),
        ("# host all all \\\n all trust\nhost all eve all reject", full, None),
        ("host all a,b 10.0.0.0/8 md5\nhostssl shop b 10.1.0.0/16 reject", full, Some("earlier rule")),
        ("host all a,b 10.0.0.0/8 md5\nhost shop b,c 10.1.0.0/16 reject", full, None),
        ("host all all 10.0.0.0/16 md5\nhost all all 10.0.0.0/8 reject", full, None),
        ("hostssl all all all md5\nhost all all all reject", full, None),
    ] {
        let rules = parse(text).expect("good rules");
        let (last, earlier) = rules.split_last().expect("a rule");
        match (idle::reason(last, earlier, setup), expected) {
            (Some(reason), Some(expected)) => assert!(reason.contains(expected), "{text}: {reason}"),
            (reason, expected) => assert_eq!(reason.as_deref(), expected, "{text}"),
        }
    }
}

#[tokio::test]
async fn a_file_is_read_as_editors_save_it_or_refused_with_the_cause() {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().join("pg_hba.conf");
    let open = |content: &[u8]| {
        std::fs::write(&path, content).expect("written");
        RuleFile::open(&path).map_err(|error| error.to_string())
    };
    for content in [
        &b"\xef\xbb\xbfhost all eve all reject\nhost all all all trust"[..],
        b"# gr\xfc\xdfe\nhost all eve all reject # \xff\nhost all all all trust",
        b"# first\rhost all eve \\\r all reject\rhost all all all trust\r",
        b"# first\r\nhost all eve \\\r\n all reject\r\nhost all all all trust\r\n",
    ] {
        let rules = open(content).expect("good rules");
        assert!(judged(&rules, "::1", "eve", "shop").await.is_err_and(|error| error.contains("rejects")));
        assert_eq!(judged(&rules, "::1", "bob", "shop").await, Ok(Method::Trust));
    }
    for (content, cause) in [
        (&b"\xff\xfeh\0o\0"[..], "UTF-16"),
        (b"h\0o\0", "not UTF-8"),
        (b"#\r\nhost all j\xf6rg all reject", "in line 2 of"),
    ] {
        let error = open(content).expect_err("refused");
        assert!(error.contains(cause), "{error}");
    }
    let link = directory.path().join("link");
    std::os::unix::fs::symlink("nowhere", &link).expect("a link");
    assert!(matches!(RuleFile::open(&link), Err(RulesError::Read { .. })));
}
