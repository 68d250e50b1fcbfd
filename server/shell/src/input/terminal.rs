//! Somebody at a terminal, with history, completion and editing over several lines.

use std::{
    borrow::Cow,
    fs,
    io::{self, IsTerminal, Write},
    path::PathBuf,
};

use reedline::{
    ColumnarMenu, Emacs, FileBackedHistory, KeyCode, KeyModifiers, MenuBuilder, Prompt as EditorPrompt, PromptEditMode,
    PromptHistorySearch, PromptHistorySearchStatus, Reedline, ReedlineEvent, ReedlineMenu, Signal,
    default_emacs_keybindings,
};

use super::{
    Line, Lines, Prompt,
    assistant::{Assistant, Names, Painter, Wholeness},
};

/// Statements that are remembered.
const HISTORY_MAX: usize = 10_000;
const MENU: &str = "names";
/// How often a terminal is asked where its cursor is: a busy one may be late, others never tell.
const ASKED: usize = 3;
/// Stands before rows of a COPY.
const DATA_PROMPT: &str = ">> ";

/// Standard input when it is a terminal.
pub(crate) struct Terminal {
    /// `None` where cursors cannot be moved.
    editors: Option<Editors>,
    names: Names,
}

struct Editors {
    statements: Reedline,
    /// Each line of these is whole, and none is remembered.
    data: Reedline,
}

impl Terminal {
    pub(crate) fn new() -> Self {
        let names = Names::default();
        let is_plain = std::env::var_os("TERM").is_none_or(|kind| kind == "dumb") || !io::stderr().is_terminal();
        let editors = (!is_plain).then(|| Editors { statements: editor(&names), data: line_editor() });
        Self { editors, names }
    }

    /// Lines without any help.
    fn plain(prompt: &str) -> io::Result<Line> {
        let mut out = io::stdout();
        out.write_all(prompt.as_bytes())?;
        out.flush()?;
        let mut line = String::new();
        Ok(if io::stdin().read_line(&mut line)? == 0 { Line::End } else { Line::Text(line) })
    }

    fn read(&mut self, prompt: &dyn EditorPrompt, plain: &str, is_data: bool) -> io::Result<Line> {
        let Some(editors) = &mut self.editors else { return Self::plain(plain) };
        let editor = if is_data { &mut editors.data } else { &mut editors.statements };
        for _ in 0..ASKED {
            match editor.read_line(prompt) {
                Ok(Signal::Success(text)) => {
                    // Without a place for it history lasts as long as the terminal.
                    drop(editor.sync_history());
                    return Ok(Line::Text(text + "\n"));
                }
                Ok(Signal::CtrlD) => return Ok(Line::End),
                // Ctrl-C: the editors are set up for no other signal.
                Ok(_) => return Ok(Line::Nothing),
                // The terminal has not told in time where its cursor is.
                Err(_) => {}
            }
        }
        self.editors = None;
        Self::plain(plain)
    }
}

impl Lines for Terminal {
    fn line(&mut self, prompt: &Prompt) -> io::Result<Line> {
        let plain = prompt.text(prompt.mark);
        self.read(prompt, &plain, false)
    }

    fn data(&mut self) -> io::Result<Option<String>> {
        match self.read(&DataPrompt, DATA_PROMPT, true)? {
            Line::Text(line) => Ok(Some(line)),
            Line::Nothing => Err(io::ErrorKind::Interrupted.into()),
            Line::End => Ok(None),
        }
    }

    fn names(&mut self) -> Option<&mut Names> {
        Some(&mut self.names)
    }
}

/// Pasted lines wait for Enter, like typed ones. Terminals that cannot tell them apart run them at once.
fn line_editor() -> Reedline {
    Reedline::create().use_bracketed_paste(true)
}

fn editor(names: &Names) -> Reedline {
    let assistant = || Box::new(Assistant::new(names.clone()));
    let mut keys = default_emacs_keybindings();
    let complete = vec![ReedlineEvent::Menu(MENU.to_owned()), ReedlineEvent::MenuNext];
    keys.add_binding(KeyModifiers::NONE, KeyCode::Tab, ReedlineEvent::UntilFound(complete));
    keys.add_binding(KeyModifiers::SHIFT, KeyCode::BackTab, ReedlineEvent::MenuPrevious);
    // What is typed while a statement runs ends its lines so.
    keys.add_binding(KeyModifiers::CONTROL, KeyCode::Char('j'), ReedlineEvent::Enter);
    let editor = line_editor()
        .with_completer(assistant())
        .with_quick_completions(true)
        .with_partial_completions(true)
        .with_menu(ReedlineMenu::EngineCompleter(Box::new(ColumnarMenu::default().with_name(MENU).with_marker(""))))
        .with_edit_mode(Box::new(Emacs::new(keys)))
        .with_highlighter(Box::new(Painter))
        .with_validator(Box::new(Wholeness))
        .with_history_exclusion_prefix(Some(" ".to_owned()));
    match history_file().and_then(|path| FileBackedHistory::with_file(HISTORY_MAX, path).ok()) {
        Some(history) => editor.with_history(Box::new(history)),
        None => editor,
    }
}

/// Below the directory for the state of programs. Only the user may read it: statements can have passwords.
fn history_file() -> Option<PathBuf> {
    use std::os::unix::fs::OpenOptionsExt;

    let variable = |name| std::env::var_os(name).filter(|value| !value.is_empty()).map(PathBuf::from);
    let state = variable("XDG_STATE_HOME").or_else(|| Some(variable("HOME")?.join(".local/state")))?;
    let directory = state.join("sharddb");
    fs::create_dir_all(&directory).ok()?;
    let path = directory.join("history");
    fs::OpenOptions::new().append(true).create(true).mode(0o600).open(&path).ok()?;
    Some(path)
}

impl Prompt {
    fn text(&self, mark: char) -> String {
        let sign = if self.is_superuser { '#' } else { '>' };
        format!("{}{mark}{}{sign} ", self.database, self.transaction)
    }
}

impl EditorPrompt for Prompt {
    fn render_prompt_left(&self) -> Cow<'_, str> {
        Cow::Owned(self.text(self.mark))
    }

    fn render_prompt_right(&self) -> Cow<'_, str> {
        Cow::Borrowed("")
    }

    fn render_prompt_indicator(&self, _: PromptEditMode) -> Cow<'_, str> {
        Cow::Borrowed("")
    }

    fn render_prompt_multiline_indicator(&self) -> Cow<'_, str> {
        Cow::Owned(self.text('-'))
    }

    fn render_prompt_history_search_indicator(&self, search: PromptHistorySearch) -> Cow<'_, str> {
        let failed = if matches!(search.status, PromptHistorySearchStatus::Failing) { "not found " } else { "" };
        Cow::Owned(format!("({failed}`{}') ", search.term))
    }
}

struct DataPrompt;

impl EditorPrompt for DataPrompt {
    fn render_prompt_left(&self) -> Cow<'_, str> {
        Cow::Borrowed(DATA_PROMPT)
    }

    fn render_prompt_right(&self) -> Cow<'_, str> {
        Cow::Borrowed("")
    }

    fn render_prompt_indicator(&self, _: PromptEditMode) -> Cow<'_, str> {
        Cow::Borrowed("")
    }

    fn render_prompt_multiline_indicator(&self) -> Cow<'_, str> {
        Cow::Borrowed(DATA_PROMPT)
    }

    fn render_prompt_history_search_indicator(&self, search: PromptHistorySearch) -> Cow<'_, str> {
        Cow::Owned(format!("(`{}') ", search.term))
    }
}
