//! Which database this is, and as whom.

use client::{Detail, Target};

use super::plain;
use crate::{
    ShellError,
    session::{Outcome, Session},
};

impl Session {
    /// `\c [DATABASE [ROLE [HOST [PORT]]]]`, where `-` keeps what is. A script does not go on at another place than it wants.
    pub(super) async fn connect(&mut self, words: &[String], is_typed: bool) -> Result<Outcome, ShellError> {
        let chosen = |at: usize| words.get(at).map(|word| plain(word)).filter(|word| *word != "-");
        let old = self.connection.target();
        let port = chosen(3).map_or(Ok(old.port), str::parse);
        let Ok(port) = port else { return Ok(self.complain("\\connect: invalid port")) };
        let user = chosen(1).unwrap_or(&old.user).to_owned();
        let is_same_role = user == old.user && chosen(2).is_none_or(|host| host == old.host);
        let mut target = Target {
            database: chosen(0).unwrap_or(&old.database).to_owned(),
            host: chosen(2).unwrap_or(&old.host).to_owned(),
            port,
            password: old.password.clone().filter(|_| is_same_role),
            user,
            ..old.clone()
        };
        if chosen(2).or(chosen(3)).is_some() {
            (target.address, target.others) = Default::default();
        }
        target.find_password();
        match self.switch(target).await {
            Ok(()) => {}
            Err(error) if is_typed => {
                self.complain(&error.to_string());
                return Ok(self.complain("Previous connection kept"));
            }
            Err(error) => {
                self.complain(&format!("\\connect: {error}"));
                return Err(ShellError::Told);
            }
        }
        if !self.variables.is_on("QUIET") {
            let Target { database, user, .. } = self.connection.target();
            let text = format!("You are now connected to database \"{database}\" as user \"{user}\".\n");
            self.write(&text)?;
        }
        Ok(Outcome::Done)
    }

    pub(super) async fn tell_of_place(&mut self, name: &str, words: &[String]) -> Result<Outcome, ShellError> {
        let target = self.connection.target().clone();
        match name {
            "conninfo" => {
                let place = match target.socket() {
                    Some(_) => format!("via socket in \"{}\"", target.host),
                    None => format!("on host \"{}\"", target.host),
                };
                self.write(&format!(
                    "You are connected to database \"{}\" as user \"{}\" {place} at port \"{}\".\n",
                    target.database, target.user, target.port
                ))?;
            }
            "encoding" if words.is_empty() => {
                let encoding = self.connection.parameter("client_encoding").unwrap_or("UTF8").to_owned();
                self.write(&format!("{encoding}\n"))?;
            }
            "encoding" => return Ok(self.complain("\\encoding: the terminal knows only UTF8")),
            "errverbose" => match &self.last_error {
                Some((report, statement)) => {
                    let text = report.show(statement, Detail::Verbose);
                    self.complain(&text);
                }
                None => self.write("There is no previous error.\n")?,
            },
            _ => return self.change_password(words.first().map_or(&target.user, |role| role)).await,
        }
        Ok(Outcome::Done)
    }

    /// Only a hash of the password leaves this machine, so that no log can have it.
    async fn change_password(&mut self, role: &str) -> Result<Outcome, ShellError> {
        let role = plain(role);
        let password = rpassword::prompt_password(format!("Enter new password for user \"{role}\": "))?;
        if rpassword::prompt_password("Enter it again: ")? != password {
            return Ok(self.complain("Passwords didn't match."));
        }
        let hash = postgres_protocol::password::scram_sha_256(password.as_bytes());
        let statement = format!("ALTER USER \"{}\" PASSWORD '{hash}'", role.replace('"', "\"\""));
        match self.ask(&statement, None).await? {
            Ok(_) => Ok(Outcome::Done),
            Err(report) => Ok(self.complain(&format!("{}:  {}", report.severity, report.message))),
        }
    }
}
