//! Lists, grant options and membership over a small catalog.

use std::sync::Arc;

use sql_error::SqlState;
use types::Oid;

use super::*;
use crate::{Catalog, DatabaseDescriptor, Descriptor, RoleDescriptor, SchemaDescriptor};

const OWNER: Oid = Oid(101);
const ANNA: Oid = Oid(102);
const BERT: Oid = Oid(103);
const CARL: Oid = Oid(104);
const STAFF: Oid = Oid(105);

fn role(oid: Oid, name: &str, member_of: &[(Oid, bool)]) -> RoleDescriptor {
    let membership = |(role, admin): &(Oid, bool)| Membership { admin: *admin, ..Membership::new(*role, OWNER) };
    let member_of = member_of.iter().map(membership).collect();
    RoleDescriptor { member_of, ..RoleDescriptor::new(oid, name) }
}

fn catalog(roles: impl IntoIterator<Item = RoleDescriptor>) -> Catalog {
    let mut catalog = Catalog::of_database(Oid(5));
    let names = [(OWNER, "owner"), (ANNA, "anna"), (BERT, "bert"), (CARL, "carl"), (STAFF, "staff")];
    let plain = names.into_iter().map(|(oid, name)| role(oid, name, &[]));
    plain.chain(roles).for_each(|role| catalog.put(Descriptor::Role(Arc::new(role))));
    catalog
}

fn change(grant: bool, option: bool, cascade: bool, grantee: &Oid) -> GrantChange<'_> {
    GrantChange { grant, grant_option: option, cascade, grantees: std::slice::from_ref(grantee) }
}

fn shown(acl: &Acl, catalog: &Catalog) -> String {
    acl.items().iter().map(|item| show_item(item, catalog)).collect::<Vec<_>>().join(",")
}

#[test]
fn what_was_passed_on_goes_with_the_grant_option() {
    let catalog = catalog([]);
    let start = ObjectKind::Table.default_acl(OWNER);
    let grant = |acl: &Acl, from, to, option| {
        acl.changed(&change(true, option, false, &to), Privileges::SELECT, (from, OWNER), &catalog).expect("granted")
    };
    let acl = grant(&grant(&start, OWNER, ANNA, true), ANNA, BERT, true);
    assert_eq!(shown(&acl, &catalog), "owner=arwdDxt/owner,anna=r*/owner,bert=r*/anna");
    let revoke =
        |cascade| acl.changed(&change(false, true, cascade, &ANNA), Privileges::SELECT, (OWNER, OWNER), &catalog);
    assert_eq!(revoke(false).unwrap_err().state(), SqlState::DependentObjectsStillExist);
    assert_eq!(shown(&revoke(true).expect("revoked"), &catalog), "owner=arwdDxt/owner,anna=r/owner");
    let circle = acl.changed(&change(true, true, false, &ANNA), Privileges::SELECT, (BERT, OWNER), &catalog);
    assert_eq!(circle.unwrap_err().state(), SqlState::InvalidGrantOperation);
    // Another way to the same option keeps what was passed on.
    let twice = grant(&grant(&acl, OWNER, CARL, true), CARL, ANNA, true);
    let kept = twice.changed(&change(false, false, false, &ANNA), Privileges::SELECT, (OWNER, OWNER), &catalog);
    assert!(shown(&kept.expect("nothing depends on it"), &catalog).contains("bert=r*/anna"));
}

#[test]
fn members_have_what_their_roles_have_unless_they_do_not_inherit() {
    let anna = role(ANNA, "anna", &[(STAFF, true)]);
    let bert = RoleDescriptor { inherit: false, ..role(BERT, "bert", &[(STAFF, false)]) };
    let staff = role(STAFF, "staff", &[(PredefinedRole::READ_ALL_DATA, false)]);
    let catalog = catalog([anna, bert, staff]);
    let acl = Acl::from_iter([parse_item("staff=w/owner", &catalog).expect("valid")]);
    let held = |name| acl.held(&Rights::of(&catalog, name), Privileges::UPDATE | Privileges::SELECT);
    assert_eq!((held("anna"), held("bert")), (Privileges::UPDATE, Privileges::NONE));
    let (anna, bert) = (Rights::of(&catalog, "anna"), Rights::of(&catalog, "bert"));
    assert!(bert.may_become(STAFF) && bert.may_become(PredefinedRole::READ_ALL_DATA) && !bert.has_role(STAFF));
    assert!(anna.administers(STAFF) && !bert.administers(STAFF) && !anna.administers(ANNA));
    let schema = Descriptor::Schema(Arc::new(SchemaDescriptor::new(Oid(7), "s", OWNER)));
    assert_eq!(anna.on(&schema, Privileges::USAGE | Privileges::CREATE), Privileges::USAGE);
    assert!(bert.on(&schema, Privileges::USAGE).is_empty());
}

#[test]
fn the_owner_of_the_database_is_a_member_of_a_role_of_its_own() {
    let mut catalog = catalog([]);
    let database = DatabaseDescriptor::new(Oid(5), "d".into(), ANNA);
    catalog.put(Descriptor::Database(Arc::new(database)));
    assert!(Rights::of(&catalog, "anna").has_role(PredefinedRole::DATABASE_OWNER));
    assert!(!Rights::of(&catalog, "bert").has_role(PredefinedRole::DATABASE_OWNER));
    assert!(Rights::of(&catalog, "anna").on_database(Privileges::CREATE));
    assert!(!Rights::of(&catalog, "bert").on_database(Privileges::CREATE));
    assert!(Rights::of(&catalog, "bert").on_database(Privileges::CONNECT));
}

#[test]
fn a_new_owner_takes_the_old_ones_place() {
    let catalog = catalog([]);
    let item = |text| parse_item(text, &catalog).expect("valid");
    let acl: Acl = [item("owner=rw/owner"), item("anna=r*/owner"), item("bert=r/anna")].into_iter().collect();
    assert_eq!(shown(&acl.with_owner(OWNER, ANNA), &catalog), "anna=r*w/anna,bert=r/anna");
}

#[test]
fn old_schemas_of_the_system_are_for_everybody() {
    let known = |name| Acl::known(Acl::unknown(), name, OWNER).map(|acl| acl.granted_to(PUBLIC));
    assert_eq!(known("public"), Some(Privileges::USAGE | Privileges::CREATE));
    assert_eq!((known("pg_catalog"), known("mine")), (Some(Privileges::USAGE), None));
    assert_eq!(Acl::known(None, "public", OWNER), None);
    let written = serde_json::to_string(&SchemaDescriptor::new(Oid(7), "public", OWNER)).expect("written");
    let read: SchemaDescriptor = serde_json::from_str(&written).expect("read");
    assert_eq!(read.acl, None);
    let old: SchemaDescriptor = serde_json::from_str(r#"{"oid":7,"name":"public","owner":101}"#).expect("read");
    assert_eq!(old.acl, Acl::unknown());
}

#[test]
fn entries_are_read_as_they_are_shown() {
    let quoted = role(Oid(200), "a \"b\"", &[]);
    let catalog = catalog([quoted]);
    for text in ["=r/owner", "anna=r*w/owner", "\"a \"\"b\"\"\"=arwdDxtXUCTcsA/anna"] {
        let item = parse_item(text, &catalog).expect("valid");
        assert_eq!(show_item(&item, &catalog), text);
    }
    for text in ["anna", "nobody=r/owner", "anna=q/owner", "anna=r/", "anna=r/owner x"] {
        assert!(parse_item(text, &catalog).is_err(), "{text}");
    }
}
