//! The syntax tree of a function's body.

/// A function's body.
#[derive(Clone, Debug)]
pub struct Function {
    /// The outermost block.
    pub block: Block,
    /// `#variable_conflict`
    pub conflict: Option<Conflict>,
    /// `#print_strict_params`
    pub prints_strict_params: Option<bool>,
    /// How many [`Sql`] texts there are; they are numbered from 0.
    pub texts: usize,
}

/// What a name means that is a variable's and a column's.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Conflict {
    /// It is an error.
    #[default]
    Error,
    /// The variable.
    UseVariable,
    /// The column.
    UseColumn,
}

/// An expression or statement in SQL.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sql {
    /// Number within the function.
    pub id: usize,
    /// As written; parts that are not SQL are blank.
    pub text: String,
    /// Byte offset in the function's body.
    pub offset: usize,
}

/// `DECLARE … BEGIN … EXCEPTION … END`
#[derive(Clone, Debug)]
pub struct Block {
    /// `<<label>>`
    pub label: Option<String>,
    /// Declarations in order.
    pub declarations: Vec<Declaration>,
    /// Statements in order.
    pub body: Vec<Statement>,
    /// EXCEPTION; `None` without, which takes no savepoint.
    pub handlers: Option<Vec<Handler>>,
}

/// A declaration.
#[derive(Clone, Debug)]
pub struct Declaration {
    /// Its name.
    pub name: String,
    /// Line within the body, from 1.
    pub line: u32,
    /// What it is.
    pub kind: DeclarationKind,
}

/// What is declared.
#[derive(Clone, Debug)]
pub enum DeclarationKind {
    /// A variable.
    Variable {
        /// Its type.
        of: TypeName,
        /// COLLATE
        collation: Option<String>,
        /// CONSTANT
        constant: bool,
        /// NOT NULL
        not_null: bool,
        /// Its first value.
        default: Option<Sql>,
    },
    /// ALIAS FOR: another name for a variable.
    Alias(Vec<String>),
    /// A cursor with its query.
    Cursor {
        /// SCROLL or NO SCROLL.
        scroll: Option<bool>,
        /// Names and types of its arguments.
        arguments: Vec<(String, TypeName)>,
        /// The query.
        query: Sql,
    },
}

/// A type as written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TypeName {
    /// A type's name.
    Named(String),
    /// `name%TYPE`
    Like(Vec<String>),
    /// `table%ROWTYPE`
    RowOf(Vec<String>),
    /// One of the last two with `[]` or ARRAY.
    ArrayOf(Box<TypeName>),
}

/// `WHEN … THEN …` of an EXCEPTION clause.
#[derive(Clone, Debug)]
pub struct Handler {
    /// What it catches.
    pub conditions: Vec<Condition>,
    /// What is done.
    pub body: Vec<Statement>,
}

/// What a handler catches.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Condition {
    /// OTHERS: everything but `query_canceled` and `assert_failure`.
    Others,
    /// These SQLSTATEs; one that ends in `000` stands for its class.
    Codes(Vec<String>),
}

/// A statement.
#[derive(Clone, Debug)]
pub struct Statement {
    /// Line within the body, from 1.
    pub line: u32,
    /// What it does.
    pub kind: StatementKind,
}

/// What a statement does.
#[derive(Clone, Debug)]
pub enum StatementKind {
    /// A block inside.
    Block(Block),
    /// `target := value`
    Assign {
        /// Where.
        target: Target,
        /// What.
        value: Sql,
    },
    /// IF
    If {
        /// Conditions with what they lead to.
        branches: Vec<(Sql, Vec<Statement>)>,
        /// ELSE
        otherwise: Vec<Statement>,
    },
    /// CASE
    Case {
        /// What is compared; without it WHEN are conditions.
        operand: Option<Sql>,
        /// Values or conditions with what they lead to.
        branches: Vec<(Vec<Sql>, Vec<Statement>)>,
        /// ELSE; without it no match is an error.
        otherwise: Option<Vec<Statement>>,
    },
    /// LOOP, WHILE and FOR.
    Loop {
        /// `<<label>>`
        label: Option<String>,
        /// What it goes over.
        over: Over,
        /// What is done.
        body: Vec<Statement>,
    },
    /// EXIT and CONTINUE.
    Leave {
        /// Of which loop or block.
        label: Option<String>,
        /// CONTINUE
        again: bool,
        /// WHEN
        condition: Option<Sql>,
    },
    /// RETURN
    Return(Option<Sql>),
    /// RETURN NEXT
    ReturnNext(Option<Sql>),
    /// RETURN QUERY
    ReturnQuery(Query),
    /// RAISE
    Raise(Raise),
    /// ASSERT
    Assert {
        /// What must be true.
        condition: Sql,
        /// What is said otherwise.
        message: Option<Sql>,
    },
    /// A SQL statement.
    Sql {
        /// Its text, without INTO.
        text: Sql,
        /// Where its row goes.
        into: Option<Into>,
    },
    /// PERFORM
    Perform(Sql),
    /// CALL
    Call(Sql),
    /// EXECUTE
    Execute {
        /// The statement as text.
        text: Sql,
        /// Where its row goes.
        into: Option<Into>,
        /// USING
        using: Vec<Sql>,
    },
    /// GET DIAGNOSTICS
    GetDiagnostics {
        /// STACKED
        stacked: bool,
        /// Where which item goes.
        items: Vec<(Target, Diagnostic)>,
    },
    /// OPEN
    Open {
        /// The cursor variable.
        cursor: Vec<String>,
        /// What it goes over.
        over: OpenOver,
    },
    /// FETCH and MOVE.
    Fetch {
        /// The cursor variable.
        cursor: Vec<String>,
        /// Which row.
        direction: Direction,
        /// Where it goes; `None` for MOVE.
        into: Option<Vec<Target>>,
    },
    /// CLOSE
    Close(Vec<String>),
    /// COMMIT
    Commit {
        /// AND CHAIN
        chain: bool,
    },
    /// ROLLBACK
    Rollback {
        /// AND CHAIN
        chain: bool,
    },
    /// NULL
    Null,
}

/// What a loop goes over.
#[derive(Clone, Debug)]
pub enum Over {
    /// LOOP
    Forever,
    /// WHILE
    While(Sql),
    /// FOR i IN a..b
    Integers {
        /// The loop's own variable.
        variable: String,
        /// REVERSE
        reverse: bool,
        /// First value.
        lower: Sql,
        /// Last value.
        upper: Sql,
        /// BY
        step: Option<Sql>,
    },
    /// FOR row IN query
    Rows {
        /// Where each row goes.
        targets: Vec<Target>,
        /// The query.
        query: Query,
    },
    /// FOR row IN cursor
    Cursor {
        /// The loop's own variable.
        variable: String,
        /// The cursor variable.
        cursor: Vec<String>,
        /// Its arguments.
        arguments: Vec<CursorArgument>,
    },
    /// FOREACH
    Elements {
        /// Where each element goes.
        targets: Vec<Target>,
        /// SLICE
        slice: u32,
        /// The array.
        array: Sql,
    },
}

/// A query, written or computed.
#[derive(Clone, Debug)]
pub enum Query {
    /// As written.
    Plain(Sql),
    /// EXECUTE
    Execute {
        /// The query as text.
        text: Sql,
        /// USING
        using: Vec<Sql>,
    },
}

/// An argument for a cursor.
#[derive(Clone, Debug)]
pub struct CursorArgument {
    /// Its name, if it is given by name.
    pub name: Option<String>,
    /// Its value.
    pub value: Sql,
}

/// What OPEN begins to go over.
#[derive(Clone, Debug)]
pub enum OpenOver {
    /// The query of the cursor's declaration.
    Declared(Vec<CursorArgument>),
    /// FOR
    Query {
        /// SCROLL or NO SCROLL.
        scroll: Option<bool>,
        /// The query.
        query: Query,
    },
}

/// Which row of a cursor.
#[derive(Clone, Debug)]
pub enum Direction {
    /// The row that is so many ahead, or back when negative.
    Relative(Sql),
    /// So many rows, one after the other, for MOVE.
    Ahead(Sql),
    /// The row of this number.
    Absolute(Sql),
    /// NEXT (1), PRIOR (-1).
    Step(i64),
    /// FIRST
    First,
    /// LAST
    Last,
    /// FORWARD ALL (true) or BACKWARD ALL, for MOVE.
    All(bool),
}

/// Where the row of a statement goes.
#[derive(Clone, Debug)]
pub struct Into {
    /// STRICT
    pub strict: bool,
    /// One record, or a variable for each column.
    pub targets: Vec<Target>,
}

/// Something that is assigned to.
#[derive(Clone, Debug)]
pub struct Target {
    /// Names up to the first subscript: variable, fields, perhaps a label in front.
    pub name: Vec<String>,
    /// What follows the first subscript, that included.
    pub steps: Vec<Step>,
}

/// A part of a value.
#[derive(Clone, Debug)]
pub enum Step {
    /// `.field`
    Field(String),
    /// `[index]`, or `[lower:upper]`.
    Index {
        /// The index or lower bound.
        lower: Option<Sql>,
        /// The upper bound of a slice.
        upper: Option<Option<Sql>>,
    },
}

/// RAISE
#[derive(Clone, Debug)]
pub struct Raise {
    /// How grave it is.
    pub level: Level,
    /// What is said.
    pub what: Raised,
    /// USING
    pub options: Vec<(RaiseOption, Sql)>,
}

impl Raise {
    /// Whether it raises the error at hand once more.
    pub fn says_nothing(&self) -> bool {
        matches!(self.what, Raised::Nothing) && self.options.is_empty()
    }
}

/// How grave a message is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Level {
    /// DEBUG
    Debug,
    /// LOG
    Log,
    /// INFO
    Info,
    /// NOTICE
    Notice,
    /// WARNING
    Warning,
    /// EXCEPTION
    Exception,
}

/// What RAISE says.
#[derive(Clone, Debug)]
pub enum Raised {
    /// Nothing: the error at hand again, or what the options say.
    Nothing,
    /// A format with values for its places.
    Message(String, Vec<Sql>),
    /// A condition by its SQLSTATE, with the name it was given by.
    Condition(String, String),
}

/// An option of RAISE.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RaiseOption {
    /// ERRCODE
    Code,
    /// MESSAGE
    Message,
    /// DETAIL
    Detail,
    /// HINT
    Hint,
    /// COLUMN
    Column,
    /// CONSTRAINT
    Constraint,
    /// DATATYPE
    DataType,
    /// TABLE
    Table,
    /// SCHEMA
    Schema,
}

/// An item of GET DIAGNOSTICS.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Diagnostic {
    /// ROW_COUNT
    RowCount,
    /// PG_CONTEXT
    Context,
    /// PG_ROUTINE_OID
    RoutineOid,
    /// RETURNED_SQLSTATE
    State,
    /// MESSAGE_TEXT
    Message,
    /// PG_EXCEPTION_DETAIL
    Detail,
    /// PG_EXCEPTION_HINT
    Hint,
    /// PG_EXCEPTION_CONTEXT
    ErrorContext,
    /// COLUMN_NAME
    Column,
    /// CONSTRAINT_NAME
    Constraint,
    /// PG_DATATYPE_NAME
    DataType,
    /// TABLE_NAME
    Table,
    /// SCHEMA_NAME
    Schema,
}

impl Statement {
    /// As messages name the place of an error.
    pub fn name(&self) -> &'static str {
        match &self.kind {
            StatementKind::Block(_) => "statement block",
            StatementKind::Assign { .. } => "assignment",
            StatementKind::If { .. } => "IF",
            StatementKind::Case { .. } => "CASE",
            StatementKind::Loop { over, .. } => over.name(),
            StatementKind::Leave { again: false, .. } => "EXIT",
            StatementKind::Leave { again: true, .. } => "CONTINUE",
            StatementKind::Return(_) => "RETURN",
            StatementKind::ReturnNext(_) => "RETURN NEXT",
            StatementKind::ReturnQuery(_) => "RETURN QUERY",
            StatementKind::Raise(_) => "RAISE",
            StatementKind::Assert { .. } => "ASSERT",
            StatementKind::Sql { .. } => "SQL statement",
            StatementKind::Perform(_) => "PERFORM",
            StatementKind::Call(_) => "CALL",
            StatementKind::Execute { .. } => "EXECUTE",
            StatementKind::GetDiagnostics { stacked: false, .. } => "GET DIAGNOSTICS",
            StatementKind::GetDiagnostics { stacked: true, .. } => "GET STACKED DIAGNOSTICS",
            StatementKind::Open { .. } => "OPEN",
            StatementKind::Fetch { into: Some(_), .. } => "FETCH",
            StatementKind::Fetch { into: None, .. } => "MOVE",
            StatementKind::Close(_) => "CLOSE",
            StatementKind::Commit { .. } => "COMMIT",
            StatementKind::Rollback { .. } => "ROLLBACK",
            StatementKind::Null => "NULL",
        }
    }
}

impl Over {
    fn name(&self) -> &'static str {
        match self {
            Self::Forever => "LOOP",
            Self::While(_) => "WHILE",
            Self::Integers { .. } => "FOR with integer loop variable",
            Self::Rows { query: Query::Plain(_), .. } => "FOR over SELECT rows",
            Self::Rows { query: Query::Execute { .. }, .. } => "FOR over EXECUTE statement",
            Self::Cursor { .. } => "FOR over cursor",
            Self::Elements { .. } => "FOREACH over array",
        }
    }
}
