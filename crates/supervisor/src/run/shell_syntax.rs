//! Finds the pipes and the `&>` redirections of a shell line. Pure.
//!
//! This reads only the structure of the line. The shell decides whether it is valid.

use std::ops::Range;

/// Deeper nesting is not read, so that no line can exhaust the stack.
const DEPTH_MAX: usize = 50;
/// What ends a word outside of quotes.
const SEPARATORS: &[u8] = b" \t\n;&|()<>";

/// What a line has, at any depth. Positions count bytes.
#[derive(Debug, Default)]
pub(super) struct Syntax<'a> {
    pub(super) pipes: Vec<Pipe<'a>>,
    /// Each `&>` or `&>>`, from the `&` to the end of its file.
    pub(super) joint_redirections: Vec<Range<usize>>,
    /// The commands before an `&` that ends the line.
    pub(super) background: Option<Range<usize>>,
}

/// Two or more commands with `|` between them.
#[derive(Debug)]
pub(super) struct Pipe<'a> {
    pub(super) steps: Vec<Step<'a>>,
    /// Whether its status decides what runs next, as before `&&` or after `if`.
    pub(super) is_tested: bool,
}

/// One command of a pipe.
#[derive(Debug, Default)]
pub(super) struct Step<'a> {
    pub(super) span: Range<usize>,
    /// The program and its arguments, with their quotes. Empty for a group or a loop.
    pub(super) words: Vec<&'a str>,
    pub(super) output: Output,
}

/// Where a step, or a group around it, redirects its stdout.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Output {
    #[default]
    Unchanged,
    /// To `/dev/null` or to stderr.
    Discarded,
    File,
}

/// Returns `None` for a here-document, a function, a pipe for `eval`, or unbalanced quotes or brackets.
pub(super) fn read(line: &str) -> Option<Syntax<'_>> {
    let mut reader = Reader { line, at: 0, depth: 0, is_in_backticks: false, found: Syntax::default() };
    reader.list("", false)?;
    Some(reader.found)
}

struct Reader<'a> {
    line: &'a str,
    /// It may point into a character while a word is read.
    at: usize,
    depth: usize,
    is_in_backticks: bool,
    found: Syntax<'a>,
}

impl<'a> Reader<'a> {
    /// Reads commands up to and including `end`. An empty `end` is that of the line.
    fn list(&mut self, end: &str, mut is_tested: bool) -> Option<()> {
        self.depth = Some(self.depth + 1).filter(|depth| *depth <= DEPTH_MAX)?;
        // The latest pipes that `&&` and `||` have joined.
        let mut chain = 0..0;
        let mut is_chained = false;
        loop {
            self.skip_space(b" \t\n");
            let has_ended = match end {
                "" => self.rest().is_empty(),
                ")" | "`" => self.eat(end),
                // The last branch of a `case` needs no `;;`.
                ";;" => self.eat(";;") || self.is_keyword("esac"),
                _ => self.eat_keyword(end),
            };
            if has_ended {
                self.depth -= 1;
                return Some(());
            }
            if ["then", "do", "else"].into_iter().any(|it| self.eat_keyword(it)) {
                is_tested = false;
            } else if self.eat_keyword("elif") {
                is_tested = true;
            } else if self.eat("&&") || self.eat("||") {
                is_chained = true;
            } else if !self.rest().starts_with(b"&>") && self.eat("&") {
                self.found.background = Some(chain.clone()).filter(|it| end.is_empty() && !it.is_empty());
            } else if !self.eat(";") {
                let start = if std::mem::take(&mut is_chained) { chain.start } else { self.at };
                chain = start..self.pipe(is_tested)?;
                self.found.background = None;
            }
        }
    }

    /// Returns where its last step ends.
    fn pipe(&mut self, is_tested: bool) -> Option<usize> {
        let is_negated = self.eat_keyword("!");
        let first_inner = self.found.pipes.len();
        let mut steps = vec![self.step()?];
        while !self.rest().starts_with(b"||") && (self.eat("|&") || self.eat("|")) {
            steps.push(self.step()?);
        }
        let is_tested =
            is_tested || is_negated || self.rest().starts_with(b"&&") || self.rest().starts_with(b"||");
        let end = steps.last()?.span.end;
        if steps.len() > 1 {
            self.found.pipes.push(Pipe { steps, is_tested });
            return Some(end);
        }
        // A group, or an assignment, shares its status and its output with the pipes inside it.
        for inner in &mut self.found.pipes[first_inner..] {
            inner.is_tested |= is_tested;
            if let Some(last) = inner.steps.last_mut().filter(|it| it.output == Output::Unchanged) {
                last.output = steps[0].output;
            }
        }
        Some(end)
    }

    fn step(&mut self) -> Option<Step<'a>> {
        self.skip_space(b" \t\n");
        let start = self.at;
        self.compound()?;
        let mut step = Step { span: start..self.at, ..Step::default() };
        loop {
            self.skip_space(b" \t");
            let digits = self.rest().iter().take_while(|it| it.is_ascii_digit()).count();
            match &self.rest()[digits..] {
                [b'<' | b'>', b'(', ..] => self.argument(&mut step)?,
                [b'<' | b'>', ..] => self.redirection(digits, &mut step)?,
                [b'&', b'>', ..] if digits == 0 => {
                    let ampersand = self.at;
                    self.at += 1;
                    self.redirection(0, &mut step)?;
                    self.found.joint_redirections.push(ampersand..self.at);
                }
                [] | [b'\n' | b';' | b'&' | b'|' | b')', ..] if digits == 0 => {
                    return (!step.span.is_empty()).then_some(step);
                }
                [b'`', ..] if digits == 0 && self.is_in_backticks => {
                    return (!step.span.is_empty()).then_some(step);
                }
                _ => self.argument(&mut step)?,
            }
            step.span.end = self.at;
        }
    }

    /// Reads a group, a loop or the like, if one begins here.
    fn compound(&mut self) -> Option<()> {
        let start = self.at;
        // Two parentheses that do not close together are two groups, and no arithmetic.
        if self.eat("((") && self.skip_brackets(b'(', b')', 1).is_some() && self.eat(")") {
            return Some(());
        }
        self.at = start;
        if self.eat("(") {
            return self.list(")", false);
        }
        if self.eat_keyword("[[") {
            self.at += self.line[self.at..].find(" ]]")? + 3;
        } else if self.eat_keyword("case") {
            self.at += self.line[self.at..].find(" in")? + 3;
            loop {
                self.skip_space(b" \t\n");
                if self.eat_keyword("esac") {
                    break;
                }
                while !self.eat(")") {
                    self.part()?;
                }
                self.list(";;", false)?;
            }
        } else {
            let brackets = [("{", "}"), ("if", "fi"), ("while", "done"), ("until", "done"), ("for", "done")];
            if let Some((begin, end)) = brackets.into_iter().find(|(begin, _)| self.eat_keyword(begin)) {
                self.list(end, matches!(begin, "if" | "while" | "until"))?;
            }
        }
        Some(())
    }

    fn argument(&mut self, step: &mut Step<'a>) -> Option<()> {
        let first_inner = self.found.pipes.len();
        let word = self.word()?;
        if step.words.first() == Some(&"eval") && word.contains('|') && !word.contains("$(") {
            return None;
        }
        let is_name = |name: &str| name.bytes().all(|it| it.is_ascii_alphanumeric() || it == b'_');
        if !step.words.is_empty() || !word.split_once('=').is_some_and(|(name, _)| is_name(name)) {
            step.words.push(word);
            // No shell looks at the status of an argument's `$(…)`.
            self.found.pipes.extract_if(first_inner.., |pipe| !pipe.is_tested).for_each(drop);
        }
        Some(())
    }

    /// `digits` is the length of the descriptor's number.
    fn redirection(&mut self, digits: usize, step: &mut Step<'a>) -> Option<()> {
        let is_stdout = matches!(self.rest(), [b'>', ..] | [b'1', b'>', ..]);
        self.at += digits;
        let operator =
            ["<<<", "<<", ">>", ">&", "<&", ">|", "<>", ">", "<"].into_iter().find(|it| self.eat(it));
        self.skip_space(b" \t");
        let target = self.word().filter(|_| operator != Some("<<"))?;
        if is_stdout {
            step.output =
                if matches!(target, "/dev/null" | "2" | "-") { Output::Discarded } else { Output::File };
        }
        Some(())
    }

    fn word(&mut self) -> Option<&'a str> {
        let start = self.at;
        if self.eat("<(") || self.eat(">(") {
            self.list(")", false)?;
        }
        while self
            .rest()
            .first()
            .is_some_and(|it| !SEPARATORS.contains(it) && (*it != b'`' || !self.is_in_backticks))
        {
            self.part()?;
        }
        self.line.get(start..self.at).filter(|word| !word.is_empty())
    }

    /// Reads a quoted text, or else what [`Reader::expansion`] reads.
    fn part(&mut self) -> Option<()> {
        if self.eat("'") {
            self.at += self.line[self.at..].find('\'')? + 1;
        } else if self.eat("\"") {
            while !self.eat("\"") {
                self.expansion()?;
            }
        } else if self.eat("$'") {
            while !self.eat("'") {
                self.escaped_byte()?;
            }
        } else {
            self.expansion()?;
        }
        Some(())
    }

    /// Reads a substitution, an escape, or one byte.
    fn expansion(&mut self) -> Option<()> {
        if self.eat("$((") {
            self.skip_brackets(b'(', b')', 2)
        } else if self.eat("$(") {
            self.list(")", false)
        } else if self.eat("${") {
            self.skip_brackets(b'{', b'}', 1)
        } else if self.eat("`") {
            if std::mem::replace(&mut self.is_in_backticks, true) {
                return None;
            }
            self.list("`", false)?;
            self.is_in_backticks = false;
            Some(())
        } else {
            self.escaped_byte().map(drop)
        }
    }

    /// Returns the first byte that it has read.
    fn escaped_byte(&mut self) -> Option<u8> {
        let byte = *self.rest().first()?;
        self.at = self.line.len().min(self.at + if byte == b'\\' { 2 } else { 1 });
        Some(byte)
    }

    fn skip_brackets(&mut self, open: u8, close: u8, mut depth: usize) -> Option<()> {
        while depth > 0 {
            let byte = self.escaped_byte()?;
            depth = depth + usize::from(byte == open) - usize::from(byte == close);
        }
        Some(())
    }

    /// Skips these bytes, comments, and escaped newlines.
    fn skip_space(&mut self, space: &[u8]) {
        loop {
            self.at += match self.rest() {
                [b'\\', b'\n', ..] => 2,
                [b'#', ..] => self.rest().iter().take_while(|it| **it != b'\n').count(),
                [byte, ..] if space.contains(byte) => 1,
                _ => return,
            };
        }
    }

    fn rest(&self) -> &'a [u8] {
        &self.line.as_bytes()[self.at..]
    }

    fn eat(&mut self, text: &str) -> bool {
        let is_next = self.rest().starts_with(text.as_bytes());
        self.at += if is_next { text.len() } else { 0 };
        is_next
    }

    fn is_keyword(&self, word: &str) -> bool {
        let after = self.rest().strip_prefix(word.as_bytes());
        after.is_some_and(|after| after.first().is_none_or(|it| SEPARATORS.contains(it)))
    }

    fn eat_keyword(&mut self, word: &str) -> bool {
        self.is_keyword(word) && self.eat(word)
    }
}
