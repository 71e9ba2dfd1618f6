//! Checks the bodies of the source's functions, procedures and triggers, with `holdfast_check_routine` in the trial.

use std::collections::BTreeMap;

use anyhow::Result;

use crate::probe::{Answer, Probe, Verdict};
use crate::report::{Problems, counted, say, warn};
use crate::server::{Refusal, literal};
use crate::stand_ins::Variable;

/// The routines of users, with the search path that they set.
const ROUTINES: &str = "SELECT p.oid, p.oid::regprocedure, l.lanname, quote_ident(n.nspname), \
    (SELECT substr(c, 13) FROM unnest(p.proconfig) c WHERE starts_with(c, 'search_path=')) \
    FROM pg_proc p JOIN pg_language l ON l.oid = p.prolang JOIN pg_namespace n ON n.oid = p.pronamespace \
    WHERE l.lanname IN ('sql', 'plpgsql') AND left(n.nspname, 3) <> 'pg_' AND n.nspname <> 'information_schema' \
    AND NOT EXISTS (SELECT 1 FROM pg_depend WHERE classid = 'pg_proc'::regclass AND objid = p.oid AND deptype = 'e') \
    ORDER BY n.nspname, p.proname, p.oid";
const FINDINGS: &str = "SELECT line, level, sqlstate, message, hint, statement, \
    array_to_string(variable_names, chr(1)), array_to_string(variable_types, chr(1)) FROM holdfast_check_routine";

struct Routine {
    oid: String,
    signature: String,
    language: String,
}

/// `search_path` is that of the source's database.
pub(crate) async fn check(probe: &mut Probe<'_>, search_path: &str, problems: &mut Problems) -> Result<()> {
    let routines = probe.source.rows::<5>(ROUTINES).await?;
    if routines.is_empty() {
        return Ok(());
    }
    if !probe.trial.holds("true FROM pg_proc WHERE proname = 'holdfast_check_routine'").await? {
        warn("the bodies of functions were not checked: that needs Holdfast 0.6.0 or later in the target");
        return Ok(());
    }
    say(&format!("checking the bodies of {}", counted(routines.len(), "routine")));
    for [oid, signature, language, schema, own_path] in routines {
        // The path of its callers is not known. It probably has the schema of the routine.
        let path = if own_path.is_empty() { format!("{search_path}, {schema}") } else { own_path };
        probe.use_search_path(&path).await?;
        check_routine(probe, &Routine { oid, signature, language }, problems).await?;
    }
    Ok(())
}

async fn check_routine(probe: &Probe<'_>, routine: &Routine, problems: &mut Problems) -> Result<()> {
    let name = &routine.signature;
    // A routine that Holdfast has refused has no rows.
    let query = format!("{FINDINGS}(to_regprocedure({}))", literal(name));
    let findings = match probe.in_trial(probe.trial.rows::<8>(&query)).await? {
        Ok(findings) => findings,
        Err(refusal) => {
            warn(&format!("{name} was not checked: {refusal}"));
            return Ok(());
        }
    };
    let mut unchecked: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for [line, level, code, message, hint, statement, names, types] in findings {
        if level != "error" {
            unchecked.entry(message).or_default().push(line);
            continue;
        }
        let error =
            Refusal { code, message, hint: Some(hint).filter(|hint| !hint.is_empty()), position: None };
        let verdict = if statement.is_empty() {
            judge_body(probe, routine, &error).await?
        } else {
            let variable = |(name, ty): (&str, &str)| Variable { name: name.to_owned(), ty: ty.to_owned() };
            let variables: Vec<Variable> =
                names.split_terminator('\x01').zip(types.split('\x01')).map(variable).collect();
            let answer = probe.prepare_in_source(&statement, &variables).await?;
            probe.judge(&error, &statement, &answer).await?
        };
        match verdict {
            Verdict::Breaks => {
                problems.add_refusal(&format!("line {line} of {name} fails in Holdfast: {error}"))
            }
            Verdict::Doubtful => warn(&format!("line {line} of {name} may fail: {error}")),
            Verdict::BrokenBefore => warn(&format!("line {line} of {name} fails in the source too: {error}")),
        }
    }
    for (reason, mut lines) in unchecked {
        lines.dedup();
        let (noun, verb) = if lines.len() == 1 { ("line", "was") } else { ("lines", "were") };
        warn(&format!("{noun} {} of {name} {verb} not checked: {reason}", lines.join(", ")));
    }
    Ok(())
}

/// Judges an error that is about a whole body, such as one of its syntax.
async fn judge_body(probe: &Probe<'_>, routine: &Routine, error: &Refusal) -> Result<Verdict> {
    let oid = &routine.oid;
    if routine.language == "plpgsql" {
        // That is the check of CREATE FUNCTION. It parses the body, and looks up the types of the variables.
        let validate = format!("SELECT pg_catalog.plpgsql_validator({oid}::oid)");
        return Ok(match probe.in_source(probe.source.run(&validate)).await? {
            Ok(()) => Verdict::Breaks,
            Err(refusal) if refusal.code == "42501" => Verdict::Doubtful,
            Err(_) => Verdict::BrokenBefore,
        });
    }
    if !matches!(error.code.as_str(), "42601" | "0A000") {
        return Ok(Verdict::Doubtful);
    }
    let body = probe.source.value(&format!("SELECT prosrc FROM pg_proc WHERE oid = {oid}")).await?;
    Ok(match probe.prepare_in_source(&body, &[]).await? {
        // The refusal of several statements has the same code, but no position.
        Answer::Refused(refusal) if refusal.code == "42601" && refusal.position.is_some() => {
            Verdict::BrokenBefore
        }
        Answer::Declined => Verdict::Doubtful,
        _ => Verdict::Breaks,
    })
}
