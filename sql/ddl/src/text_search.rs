//! CREATE, ALTER and DROP of dictionaries and configurations of text search. Both are parts of a schema's descriptor.

use std::sync::Arc;

use catalog::{SchemaDescriptor, rights::Privileges};
use catalog_store::is_system_schema;
use plan::{MappingChange, SearchAlteration, SearchChange, SearchKind};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{
    Oid,
    textsearch::{
        Configuration, ConfigurationDescriptor, DictionaryDescriptor, DictionaryOption, Template, parser::Kind,
    },
};

use super::Draft;
use crate::{Changes, depend::Target, search_files::read_files, who::refused};

/// The only parser.
const PARSER: &str = "default";

fn invalid(message: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::InvalidObjectDefinition, message)
}

fn missing(kind: SearchKind, name: &[String]) -> SqlError {
    let message = format!("{} \"{}\" does not exist", kind.word(), name.join("."));
    SqlError::new(SqlState::UndefinedObject, message)
}

impl Changes<'_> {
    pub(crate) async fn change_text_search(&mut self, change: &SearchChange) -> SqlResult<()> {
        match change {
            SearchChange::CreateDictionary { name, template, options } => {
                self.create_dictionary(name, template.as_deref(), options).await
            }
            SearchChange::AlterDictionary { name, options } => self.alter_dictionary(name, options).await,
            SearchChange::CreateConfiguration { name, parser, copied } => {
                self.create_configuration(name, parser.as_deref(), copied.as_deref()).await
            }
            SearchChange::AlterMapping { name, change } => self.alter_mapping(name, change),
            SearchChange::Alter { kind, name, change } => self.alter_search_object(*kind, name, change),
            SearchChange::Drop { kind, names, if_exists, cascade } => {
                self.drop_search_objects(*kind, names, *if_exists, *cascade).await
            }
        }
    }

    async fn create_dictionary(
        &mut self,
        name: &[String],
        template: Option<&[String]>,
        options: &[DictionaryOption],
    ) -> SqlResult<()> {
        let (home, name) = self.draft.place_of_new(SearchKind::Dictionary, name)?;
        let template = template.ok_or_else(|| invalid("text search template is required"))?;
        let is_known = matches!(template, [_]) || template.first().is_some_and(|schema| schema == "pg_catalog");
        let known = template.last().filter(|_| is_known && template.len() <= 2).and_then(|name| Template::named(name));
        let known = known.ok_or_else(|| {
            let message = format!("text search template \"{}\" does not exist", template.join("."));
            SqlError::new(SqlState::UndefinedObject, message)
        })?;
        let new = DictionaryDescriptor::new(name, known, options.to_vec(), None);
        let mut new = self.ready_dictionary(new).await?;
        (new.oid, new.owner) = (self.new_oid().await?, self.draft.actor.role);
        self.change_schema(home.oid, |schema| schema.text_search.dictionaries.push(new))
    }

    async fn alter_dictionary(
        &mut self,
        name: &[String],
        options: &[(String, Option<DictionaryOption>)],
    ) -> SqlResult<()> {
        let (schema, oid) = self.draft.owned_search_object(SearchKind::Dictionary, name)?;
        let Some((_, found)) = self.draft.catalog.search_dictionary(oid) else {
            return Err(missing(SearchKind::Dictionary, name));
        };
        let mut changed = found.clone();
        for (name, value) in options {
            changed.options.retain(|known| known.name != *name);
            changed.options.extend(value.clone());
        }
        let changed = self.ready_dictionary(changed).await?;
        self.change_schema(schema, |schema| {
            for known in &mut schema.text_search.dictionaries {
                if known.oid == oid {
                    known.clone_from(&changed);
                }
                // A thesaurus may read words with the changed one.
                if known.template == Template::Thesaurus {
                    known.forget_words();
                }
            }
        })
    }

    /// A dictionary with the present contents of its files, if it makes sense.
    async fn ready_dictionary(&self, mut dictionary: DictionaryDescriptor) -> SqlResult<DictionaryDescriptor> {
        dictionary.check_options()?;
        if dictionary.template == Template::Thesaurus {
            let name = dictionary.option("dictionary").unwrap_or_default();
            let name: Vec<String> = name.split('.').map(str::to_owned).collect();
            dictionary.below = Some(self.draft.named_search_object(SearchKind::Dictionary, &name)?);
        }
        dictionary.files = read_files(self.env.search_files(), &dictionary.needed_files()?).await?;
        dictionary.forget_words();
        dictionary.check(&self.draft.catalog)?;
        Ok(dictionary)
    }

    async fn create_configuration(
        &mut self,
        name: &[String],
        parser: Option<&[String]>,
        copied: Option<&[String]>,
    ) -> SqlResult<()> {
        let (home, name) = self.draft.place_of_new(SearchKind::Configuration, name)?;
        let mappings = match (parser, copied) {
            (Some(_), Some(_)) => {
                let message = "cannot specify both PARSER and COPY options";
                return Err(SqlError::new(SqlState::SyntaxError, message));
            }
            (None, None) => return Err(invalid("text search parser is required")),
            (Some(parser), None) => {
                if !matches!(parser, [name] if name == PARSER) && parser != ["pg_catalog", PARSER] {
                    let message = format!("text search parser \"{}\" does not exist", parser.join("."));
                    return Err(SqlError::new(SqlState::UndefinedObject, message));
                }
                Vec::new()
            }
            (None, Some(copied)) => {
                self.draft.mappings_of(self.draft.named_search_object(SearchKind::Configuration, copied)?)
            }
        };
        let new = ConfigurationDescriptor { oid: self.new_oid().await?, name, owner: self.draft.actor.role, mappings };
        self.change_schema(home.oid, |schema| schema.text_search.configurations.push(new))
    }

    fn alter_mapping(&mut self, name: &[String], change: &MappingChange) -> SqlResult<()> {
        let (schema, oid) = self.draft.owned_search_object(SearchKind::Configuration, name)?;
        let mut mappings = self.draft.mappings_of(oid);
        let dictionary = |name: &Vec<String>| self.draft.named_search_object(SearchKind::Dictionary, name);
        match change {
            MappingChange::Add { kinds, dictionaries } | MappingChange::Alter { kinds, dictionaries } => {
                let dictionaries: Vec<Oid> = dictionaries.iter().map(dictionary).collect::<SqlResult<_>>()?;
                for kind in numbers(kinds)? {
                    let known = mappings.iter().position(|(known, _)| *known == kind);
                    match (known, change) {
                        (Some(_), MappingChange::Add { .. }) => return Err(mapped_twice(oid, kind)),
                        (Some(at), _) => mappings[at].1.clone_from(&dictionaries),
                        (None, _) => mappings.push((kind, dictionaries.clone())),
                    }
                }
                mappings.sort_by_key(|(kind, _)| *kind);
            }
            MappingChange::Replace { kinds, old, new } => {
                let (old, new, kinds) = (dictionary(old)?, dictionary(new)?, numbers(kinds)?);
                let concerned = mappings.iter_mut().filter(|(kind, _)| kinds.is_empty() || kinds.contains(kind));
                concerned.flat_map(|(_, known)| known).filter(|known| **known == old).for_each(|known| *known = new);
            }
            MappingChange::Drop { kinds, if_exists } => {
                for (kind, name) in numbers(kinds)?.into_iter().zip(kinds) {
                    let before = mappings.len();
                    mappings.retain(|(known, _)| *known != kind);
                    if mappings.len() < before {
                        continue;
                    }
                    let message = format!("mapping for token type \"{name}\" does not exist");
                    if !if_exists {
                        return Err(SqlError::new(SqlState::UndefinedObject, message));
                    }
                    self.notice(format!("{message}, skipping"));
                }
            }
        }
        self.change_schema(schema, |schema| {
            let known = schema.text_search.configurations.iter_mut().find(|known| known.oid == oid);
            known.into_iter().for_each(|known| known.mappings.clone_from(&mappings));
        })
    }

    fn alter_search_object(&mut self, kind: SearchKind, name: &[String], change: &SearchAlteration) -> SqlResult<()> {
        let (schema, oid) = self.draft.owned_search_object(kind, name)?;
        let present = name.last().map_or("", String::as_str);
        match change {
            SearchAlteration::Rename(new) => {
                self.draft.check_search_name(kind, schema, new)?;
                self.change_schema(schema, |schema| with_object(schema, oid, |name, _| new.clone_into(name)))
            }
            SearchAlteration::Owner(role) => {
                let owner = self.draft.role_named(role)?.oid;
                if !self.draft.actor.superuser && !self.draft.rights().may_become(owner) {
                    return Err(refused(format!("must be member of role \"{}\"", self.draft.role_with(owner)?.name)));
                }
                self.change_schema(schema, |schema| with_object(schema, oid, |_, known| *known = owner))
            }
            SearchAlteration::SetSchema(target) => {
                let target = self.draft.destination(target, present)?.oid;
                if target == schema {
                    return Ok(());
                }
                self.draft.check_search_name(kind, target, present)?;
                self.move_search_object(schema, target, oid)
            }
        }
    }

    fn move_search_object(&mut self, from: Oid, to: Oid, oid: Oid) -> SqlResult<()> {
        let dictionary = self.draft.catalog.search_dictionary(oid).map(|(_, found)| found.clone());
        let configuration = self.draft.catalog.search_configuration(oid).map(|(_, found)| found.clone());
        self.forget_search_object(from, oid)?;
        self.change_schema(to, |schema| {
            schema.text_search.dictionaries.extend(dictionary);
            schema.text_search.configurations.extend(configuration);
        })
    }

    async fn drop_search_objects(
        &mut self,
        kind: SearchKind,
        names: &[Vec<String>],
        if_exists: bool,
        cascade: bool,
    ) -> SqlResult<()> {
        let mut roots = Vec::with_capacity(names.len());
        for name in names {
            match self.draft.owned_search_object(kind, name) {
                Ok((schema, oid)) => {
                    self.draft.check_no_member_dictionary(oid)?;
                    roots.push(Target::SearchObject(schema, oid));
                }
                Err(error) if error.state() == SqlState::FeatureNotSupported => {
                    let shown = format!("{} {}", kind.word(), name.last().map_or("", String::as_str));
                    let message = format!("cannot drop {shown} because it is required by the database system");
                    return Err(SqlError::new(SqlState::DependentObjectsStillExist, message));
                }
                Err(error)
                    if if_exists
                        && matches!(error.state(), SqlState::UndefinedObject | SqlState::InvalidSchemaName) =>
                {
                    self.notice(format!("{}, skipping", error.message()));
                }
                Err(error) => return Err(error),
            }
        }
        let all = self.closure(&roots, cascade)?;
        self.drop_all(&all).await
    }

    pub(crate) fn drop_search_object(&mut self, schema: Oid, oid: Oid) -> SqlResult<()> {
        self.remove_comments(oid);
        self.forget_search_object(schema, oid)
    }

    fn forget_search_object(&mut self, schema: Oid, oid: Oid) -> SqlResult<()> {
        debug_assert!(!is_system_schema(schema), "what is built in stays");
        self.change_schema(schema, |schema| {
            schema.text_search.dictionaries.retain(|known| known.oid != oid);
            schema.text_search.configurations.retain(|known| known.oid != oid);
        })
    }
}

impl Draft {
    /// Where a new object goes, and its name.
    fn place_of_new(&self, kind: SearchKind, name: &[String]) -> SqlResult<(Arc<SchemaDescriptor>, String)> {
        let (schema, name) = match name {
            [name] => (self.actor.search_path.first().map(String::as_str), name),
            [schema, name] => (Some(schema.as_str()), name),
            _ => {
                let message = format!("improper qualified name (too many dotted names): {}", name.join("."));
                return Err(SqlError::new(SqlState::SyntaxError, message));
            }
        };
        let Some(schema) = schema else {
            let message = "no schema has been selected to create in";
            return Err(SqlError::new(SqlState::InvalidSchemaName, message));
        };
        let home = self.permanent_schema(schema, name)?;
        self.rights().check_schema(schema, Privileges::CREATE)?;
        if self.catalog.search_object(kind == SearchKind::Configuration, schema, name).is_some() {
            let key = match kind {
                SearchKind::Dictionary => ["pg_ts_dict_dictname_index", "dictname, dictnamespace"],
                SearchKind::Configuration => ["pg_ts_config_cfgname_index", "cfgname, cfgnamespace"],
            };
            let message = format!("duplicate key value violates unique constraint \"{}\"", key[0]);
            let detail = format!("Key ({})=({name}, {}) already exists.", key[1], home.oid);
            return Err(SqlError::new(SqlState::UniqueViolation, message).with_detail(detail));
        }
        Ok((home, name.clone()))
    }

    /// The object of a name, be it built in or not.
    pub(crate) fn named_search_object(&self, kind: SearchKind, name: &[String]) -> SqlResult<Oid> {
        let find =
            |schema: &str, name: &str| self.catalog.search_object(kind == SearchKind::Configuration, schema, name);
        let found = match name {
            [name] => {
                let path = self.actor.search_path.iter().map(String::as_str);
                ["pg_catalog"].into_iter().chain(path).find_map(|schema| find(schema, name))
            }
            [schema, name] => {
                self.schema(schema)?;
                find(schema, name)
            }
            _ => None,
        };
        found.ok_or_else(|| missing(kind, name))
    }

    /// The same, with the OID of its schema, for whoever changes it.
    pub(crate) fn owned_search_object(&self, kind: SearchKind, name: &[String]) -> SqlResult<(Oid, Oid)> {
        let oid = self.named_search_object(kind, name)?;
        let own = match kind {
            SearchKind::Dictionary => self.catalog.search_dictionary(oid).map(|(schema, found)| (schema, found.owner)),
            SearchKind::Configuration => {
                self.catalog.search_configuration(oid).map(|(schema, found)| (schema, found.owner))
            }
        };
        match own {
            Some((schema, owner)) if self.rights().has_role(owner) => Ok((schema, oid)),
            Some(_) => Err(refused(format!("must be owner of {} {}", kind.word(), name.join(".")))),
            None => Err(SqlError::unsupported(format!("changing the built-in {} {}", kind.word(), name.join(".")))),
        }
    }

    fn mappings_of(&self, configuration: Oid) -> Vec<(i32, Vec<Oid>)> {
        if let Some((_, own)) = self.catalog.search_configuration(configuration) {
            return own.mappings.clone();
        }
        let Some(found) = Configuration::of(configuration) else { return Vec::new() };
        let of_kind = |kind: &Kind| {
            let dictionaries: Vec<Oid> = found.dictionaries(*kind).iter().map(|known| known.oid()).collect();
            (!dictionaries.is_empty()).then(|| (kind.number(), dictionaries))
        };
        Kind::ALL.iter().filter_map(of_kind).collect()
    }

    /// 42710 if a schema has another object of this kind and name.
    fn check_search_name(&self, kind: SearchKind, schema: Oid, name: &str) -> SqlResult<()> {
        let schema = self.catalog.schema_name(schema).unwrap_or_default();
        if self.catalog.search_object(kind == SearchKind::Configuration, schema, name).is_none() {
            return Ok(());
        }
        let message = format!("{} \"{name}\" already exists in schema \"{schema}\"", kind.word());
        Err(SqlError::new(SqlState::DuplicateObject, message))
    }
}

/// Changes the name or owner of an object.
fn with_object(schema: &mut SchemaDescriptor, oid: Oid, change: impl Fn(&mut String, &mut Oid)) {
    let objects = &mut schema.text_search;
    let dictionaries = objects.dictionaries.iter_mut().filter(|known| known.oid == oid);
    dictionaries.for_each(|known| change(&mut known.name, &mut known.owner));
    let configurations = objects.configurations.iter_mut().filter(|known| known.oid == oid);
    configurations.for_each(|known| change(&mut known.name, &mut known.owner));
}

/// Numbers of kinds of tokens.
fn numbers(kinds: &[String]) -> SqlResult<Vec<i32>> {
    let number = |name: &String| {
        let found = Kind::ALL.iter().find(|kind| kind.alias() == name).map(|kind| kind.number());
        let unknown =
            || SqlError::new(SqlState::InvalidParameterValue, format!("token type \"{name}\" does not exist"));
        found.ok_or_else(unknown)
    };
    kinds.iter().map(number).collect()
}

/// 23505 for a kind of token that has dictionaries already.
fn mapped_twice(configuration: Oid, kind: i32) -> SqlError {
    let message = "duplicate key value violates unique constraint \"pg_ts_config_map_index\"";
    SqlError::new(SqlState::UniqueViolation, message)
        .with_detail(format!("Key (mapcfg, maptokentype, mapseqno)=({configuration}, {kind}, 1) already exists."))
}
