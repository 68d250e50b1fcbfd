//! `\dF+`: which dictionaries a text search configuration asks for each kind of word.

use super::{Named, Request};
use crate::{
    ShellError,
    print::Foot,
    session::{Outcome, Session},
};

/// How configurations are named.
pub(super) const CONFIGURATION: Named =
    Named { schema: "n.nspname", name: "c.cfgname", other: "", visible: "pg_catalog.pg_ts_config_is_visible(c.oid)" };

impl Session {
    pub(super) async fn describe_text_search(&mut self, request: &Request) -> Result<Outcome, ShellError> {
        let query = format!(
            "SELECT c.oid, n.nspname || '.' || c.cfgname, pn.nspname || '.' || p.prsname FROM pg_catalog.pg_ts_config c \
             LEFT JOIN pg_catalog.pg_namespace n ON n.oid = c.cfgnamespace JOIN pg_catalog.pg_ts_parser p ON p.oid = c.cfgparser \
             LEFT JOIN pg_catalog.pg_namespace pn ON pn.oid = p.prsnamespace WHERE {} ORDER BY 2",
            request.pattern().conditions(CONFIGURATION).join(" AND ")
        );
        let Some((_, found)) = self.find(&query).await? else { return Ok(Outcome::Failed) };
        if found.is_empty() {
            let text = format!("Did not find any text search configuration named \"{}\".", request.typed);
            return Ok(self.complain(&text));
        }
        for row in found {
            let [Some(oid), Some(name), Some(parser)] = &row[..] else { continue };
            let query = format!(
                "SELECT (SELECT t.alias FROM pg_catalog.ts_token_type(c.cfgparser) AS t WHERE t.tokid = m.maptokentype) AS \"Token\", \
                 pg_catalog.btrim(ARRAY(SELECT mm.mapdict::pg_catalog.regdictionary FROM pg_catalog.pg_ts_config_map AS mm \
                 WHERE mm.mapcfg = m.mapcfg AND mm.maptokentype = m.maptokentype ORDER BY mapcfg, maptokentype, mapseqno) \
                 ::pg_catalog.text, '{{}}') AS \"Dictionaries\" \
                 FROM pg_catalog.pg_ts_config AS c, pg_catalog.pg_ts_config_map AS m WHERE c.oid = {oid} AND m.mapcfg = c.oid \
                 GROUP BY m.mapcfg, m.maptokentype, c.cfgparser ORDER BY 1"
            );
            let Some((columns, rows)) = self.find(&query).await? else { return Ok(Outcome::Failed) };
            let title = format!("Text search configuration \"{name}\"\nParser: \"{parser}\"");
            self.table(Some(title), columns, rows, &Foot::Lines(Vec::new()))?;
        }
        Ok(Outcome::Done)
    }
}
