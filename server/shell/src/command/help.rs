//! What `\?` shows.

pub(super) const TEXT: &str = r#"Statements end with a semicolon. Ctrl-C ends one that runs.
  \g [FILE|'|PROGRAM']     run it; the answer may go to a file or a program
  \gx                      run it, with a line for each value
  \gset [PREFIX]           run it and keep the row's values as variables
  \gexec                   run it, then run every value of the answer
  \watch [SECONDS]         run it again and again
  \e [FILE]  \p  \r        edit it in an editor, show it, forget it
  \w FILE                  write it to a file

What there is. A name or a pattern such as sales.* may follow the command;
S also shows what belongs to the system, + shows more.
  \d                       tables, views, sequences; with a name: its columns
  \dt \di \dv \dm \ds \dP  tables, indexes, views, materialized views,
                           sequences, partitioned tables
  \dn \l \db               schemas, databases, tablespaces
  \df \da \do \dC \dy      functions, aggregates, operators, casts, triggers
  \dT \dD \dO \dc          types, domains, collations, conversions
  \du \drds \dp \ddp       roles, their settings, privileges, default ones
  \dX \dd \dx \dL          statistics, comments, extensions, languages
  \dA \dAc \dAf \dAo \dAp  access methods and what operators they know
  \dF \dFd \dFp \dFt       text search
  \dconfig                 settings of the server
  \sf[+] \sv[+]            how a function or a view was made

How answers look
  \x [on|off|auto]         a line for each value
  \a  \t  \f TEXT          not aligned, rows only, separator
  \pset [OPTION [VALUE]]   format (aligned, unaligned, csv, json), null, pager
  \timing [on|off]         how long statements take

Files and variables
  \copy ... FROM|TO ...    COPY with a file or a program of this machine
  \i FILE  \ir FILE        run a script
  \o [FILE|'|PROGRAM']     send all answers there
  \echo TEXT  \warn TEXT   write text
  \set [NAME [VALUE]]      :NAME, :'NAME' and :"NAME" stand for the value
  \unset NAME              forget it

Connection
  \c [DATABASE [ROLE [HOST [PORT]]]]
  \conninfo \errverbose    where this is; all that is known of the last error
  \password [ROLE]         change a password
  \cd [DIR]  \! COMMAND    change the directory, run a command of the system
  \q                       leave
"#;
