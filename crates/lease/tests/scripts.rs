//! Golden scripts. Each file in `tests/scripts` shows the behaviour that its name states.
//!
//! Each command is its own batch, except between `begin` and `commit`. `at=` sets the stamp
//! (default: the lease clock), and `sweep=` the sweep limit (default: 1,024). Times are written
//! `2s`, `1500ms` or `2s_1ns`. After each batch, the table must pass its checks and a snapshot
//! round trip.
//!
//! `just fix` sets `UPDATE_GOLDENFILES=1`, which rewrites the expected output. Review that diff
//! carefully.

#[path = "script/keys.rs"]
mod keys;
#[path = "script/parse.rs"]
mod parse;
#[path = "script/show.rs"]
mod show;

use std::error::Error;
use std::fmt::Write;

use goldenscript::{Command as Line, Context, Runner};
use lease::batches::{Batch, Request};
use lease::{Filter, Outcome, Recovery, SWEEP_MAX, Table, Time, Token};
use parse::{Args, command, key, time};

/// The term of the entries, unless a line says otherwise.
const TERM: u64 = 1;

struct Script {
    table: Table,
    /// The default seq of the next claim.
    seq: u64,
    /// The requests since `begin`.
    begun: Option<Vec<Request>>,
}

impl Runner for Script {
    type Command = Line;

    fn run(&mut self, line: &Line, _: &Context) -> Result<String, Box<dyn Error>> {
        let mut args = Args::new(line);
        let output = match line.name.as_str() {
            "begin" => {
                self.begun = Some(Vec::new());
                String::new()
            }
            "commit" => {
                let requests = self.begun.take().ok_or("commit without begin")?;
                self.apply(requests, &mut args)?
            }
            "tick" => self.apply(Vec::new(), &mut args)?,
            "ask" => self.ask(&mut args)?,
            "recover" => self.recover(&mut args)?,
            "restore" => self.restore()?,
            "show" => self.show(&mut args)?,
            "list" => self.list(&mut args)?,
            "history" => self.history(&mut args)?,
            "keys" => keys::list(&self.table, &mut args)?,
            "next" => show::moment(self.table.next_deadline()),
            "status" => self.status(),
            name => self.request(name, &mut args)?,
        };
        args.reject_rest()?;
        Ok(output)
    }
}

impl Script {
    fn new() -> Script {
        Script { table: Table::new(0), seq: 1, begun: None }
    }

    fn request(&mut self, name: &str, args: &mut Args<'_>) -> Result<String, Box<dyn Error>> {
        let not_after = args.key("not_after").map(time).transpose()?;
        let command = match name {
            "put" | "delete" => keys::txn(name, args)?,
            _ => command(name, args, &mut self.seq)?,
        };
        let request = Request::new(not_after, command);
        match &mut self.begun {
            Some(requests) => {
                requests.push(request);
                Ok(String::new())
            }
            None => self.apply(vec![request], args),
        }
    }

    fn apply(&mut self, requests: Vec<Request>, args: &mut Args<'_>) -> Result<String, Box<dyn Error>> {
        let batch = Batch::new(
            args.number("term")?.unwrap_or(TERM),
            args.key("at").map(time).transpose()?.unwrap_or(self.table.now()),
            args.number("sweep")?.map_or(SWEEP_MAX, |limit| limit as u32),
            requests,
        );
        let applied = self.table.apply_batch(args.number("entry_term")?.unwrap_or(TERM), &batch);
        self.table.check()?;
        restored(&self.table)?.check()?;
        Ok(show::applied(&applied))
    }

    /// Predicts a command's refusal without applying it.
    fn ask(&mut self, args: &mut Args<'_>) -> Result<String, Box<dyn Error>> {
        let now = args.key("at").map(time).transpose()?.unwrap_or(self.table.now());
        let name = args.positional()?.to_string();
        let command = command(&name, args, &mut self.seq)?;
        let refusal = self.table.predict_refusal(now, &command);
        Ok(refusal.map_or("it would take effect".into(), |refusal| show::outcome(&Outcome::Refused(refusal))))
    }

    fn recover(&mut self, args: &mut Args<'_>) -> Result<String, Box<dyn Error>> {
        let epoch = args.number("epoch")?.unwrap_or(0) as u32;
        let how = match args.positional()? {
            "restore" => Recovery::Restore,
            "sole_survivor" => Recovery::SoleSurvivor,
            "discard_grants" => Recovery::DiscardGrants,
            other => return Err(format!("unknown recovery {other}").into()),
        };
        let applied = self.table.recover(epoch, how);
        self.table.check()?;
        Ok(show::applied(&applied))
    }

    /// Replaces the table with one loaded from its snapshot.
    fn restore(&mut self) -> Result<String, Box<dyn Error>> {
        self.table = restored(&self.table)?;
        Ok("restored: the same bytes again".into())
    }

    fn show(&mut self, args: &mut Args<'_>) -> Result<String, Box<dyn Error>> {
        let key = key(args.positional()?)?;
        let free = if self.table.is_free(&key) { "free" } else { "not free" };
        let view = self.table.get(&key).map_or("nothing is known of it".into(), |view| show::view(&view));
        Ok(format!("{free}\n{view}"))
    }

    fn list(&mut self, args: &mut Args<'_>) -> Result<String, Box<dyn Error>> {
        let filter = Filter {
            namespace: args.key("ns").map(lease::Namespace::parse).transpose()?,
            prefix: args.key("prefix").map(Into::into),
            holder: args.key("holder").map(lease::Holder::parse).transpose()?,
            ..Filter::default()
        };
        let after = args.key("after").map(key).transpose()?;
        let limit = args.number("limit")?.map_or(usize::MAX, |limit| limit as usize);
        let views = self.table.list(&filter, after.as_ref(), limit);
        let mut lines: String =
            views.iter().fold(String::new(), |lines, view| lines + &show::view(view) + "\n");
        write!(lines, "{} held", self.table.count(&filter))?;
        Ok(lines)
    }

    fn history(&mut self, args: &mut Args<'_>) -> Result<String, Box<dyn Error>> {
        let limit = args.number("limit")?.map_or(usize::MAX, |limit| limit as usize);
        let name = args.key("name").map(lease::Name::parse).transpose()?;
        let namespace = lease::Namespace::parse(args.positional()?)?;
        let ends = self.table.history(&namespace, name.as_ref(), limit);
        let lines: Vec<_> = ends.iter().map(|(key, end)| format!("{key} {}", show::end(end))).collect();
        Ok(if lines.is_empty() { "nothing".into() } else { lines.join("\n") })
    }

    fn status(&mut self) -> String {
        let table = &mut self.table;
        let (now, next) = (show::time(table.now()), show::moment(table.next_deadline()));
        let ticks = if table.needs_ticks() { "needs ticks" } else { "needs no ticks" };
        let settings = table.settings().version;
        let token = show::token(table.next_token());
        format!(
            "now {now}, revision {}, next token {token}, settings {settings}, {ticks}, next deadline {next}",
            table.revision().0
        )
    }
}

/// Loads a table from the snapshot of `table`, and checks that both encode identically.
fn restored(table: &Table) -> Result<Table, Box<dyn Error>> {
    let sections: Vec<_> = table.freeze().sections().collect();
    let restored = Table::thaw(sections.iter().cloned().map(Ok))?;
    if restored.freeze().sections().eq(sections) {
        Ok(restored)
    } else {
        Err("a restored table encodes differently".into())
    }
}

#[test]
fn golden_scripts_pass() {
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/scripts");
    let mut paths: Vec<_> = std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).collect();
    paths.sort();
    assert!(paths.len() >= 40, "only {} scripts were found in {folder}", paths.len());
    for path in paths {
        println!("{}", path.display());
        goldenscript::run(&mut Script::new(), &path).unwrap();
    }
}

#[test]
fn later_epoch_has_higher_tokens() {
    assert!(Table::new(7).next_token() > Token::from_u64(u64::from(6u32) << 32 | u64::from(u32::MAX)));
    assert_eq!(Table::new(0).now(), Time::ZERO);
}
