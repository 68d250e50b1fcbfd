//! Which rule a client meets.

use super::*;

fn rules(text: &str) -> RuleFile {
    let read = |line: line::Line| Rule::read(line).expect("a good rule");
    let rules = lines(text).into_iter().map(read).collect();
    RuleFile { path: PathBuf::new(), rules: RwLock::new(Some(rules)) }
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
    let shown = Rule::read(lines("host a,b +c 10.0.0.0/8 md5").swap_remove(0)).expect("a good rule").shown(7);
    assert_eq!((shown.line, shown.kind.as_deref(), shown.method.as_deref()), (Some(7), Some("host"), Some("md5")));
    assert_eq!((shown.address.as_deref(), shown.netmask.as_deref()), (Some("10.0.0.0"), Some("255.0.0.0")));
    assert_eq!((shown.databases, shown.users), (Some(vec!["a".into(), "b".into()]), Some(vec!["+c".into()])));
}
