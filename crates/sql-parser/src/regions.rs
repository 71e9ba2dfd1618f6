//! Regions of databases and localities of tables, with CockroachDB's syntax.

use catalog::{
    BY_ROW_LOCALITY, BY_TABLE_LOCALITY, GLOBAL_LOCALITY, LOCALITY, LOCALITY_COLUMN, LOCALITY_REGION,
};
use datum::Result;

use super::ast::Statement;
use super::lexer::Tok;
use super::parser::Parser;
use crate::clause::{RegionChange, ShowRegions};

impl Parser<'_> {
    /// Behind `ALTER DATABASE name`: a change of its regions, if one follows.
    pub(crate) fn region_change(&mut self) -> Result<Option<RegionChange>> {
        Ok(Some(if self.eat_words(&["add", "region"]) {
            RegionChange::Add { if_not_exists: self.if_not_exists(), name: self.region_name()? }
        } else if self.eat_words(&["drop", "region"]) {
            RegionChange::Drop { if_exists: self.if_exists(), name: self.region_name()? }
        } else if self.eat_words(&["set", "primary", "region"]) {
            RegionChange::Primary(self.region_name()?)
        } else {
            return self.region_setting();
        }))
    }

    /// Behind `CREATE DATABASE name`: the options that the next clause stands for, if that is about regions.
    pub(crate) fn region_options(&mut self) -> Result<Vec<(String, String)>> {
        let changes: Vec<RegionChange> = if self.eat_words(&["regions"]) || self.eat_words(&["region"]) {
            self.list(|p| Ok(RegionChange::Add { name: p.region_name()?, if_not_exists: true }))?
        } else {
            self.region_setting()?.into_iter().collect()
        };
        Ok(changes.into_iter().filter_map(RegionChange::into_option).collect())
    }

    /// The options of a table that the clause LOCALITY stands for, if it follows.
    pub(crate) fn locality(&mut self) -> Result<Vec<(String, String)>> {
        if !self.eat_words(&["locality"]) {
            return Ok(Vec::new());
        }
        let mut detail = None;
        let kind = if self.eat_words(&["global"]) {
            GLOBAL_LOCALITY
        } else if self.eat_words(&["regional", "by", "row"]) {
            // In CREATE TABLE AS a query follows, which does not begin with a name.
            let is_query =
                ["select", "with", "values", "table", "execute"].iter().any(|word| self.is_word(1, word));
            if !is_query && !matches!(self.peek_at(1).tok, Tok::Punct(b'(')) && self.eat_words(&["as"]) {
                detail = Some((LOCALITY_COLUMN.to_owned(), self.col_id()?.text.to_string()));
            }
            BY_ROW_LOCALITY
        } else {
            self.expect_word("regional")?;
            self.eat_words(&["by", "table"]);
            if self.eat_words(&["in"]) && !self.eat_words(&["primary", "region"]) {
                detail = Some((LOCALITY_REGION.to_owned(), self.region_name()?));
            }
            BY_TABLE_LOCALITY
        };
        Ok(std::iter::once((LOCALITY.to_owned(), kind.to_owned())).chain(detail).collect())
    }

    /// Behind `SHOW`: REGIONS, SURVIVAL GOAL or LOCALITIES, if one of them follows.
    pub(crate) fn show_regions(&mut self) -> Result<Option<Statement>> {
        // The name of a custom setting may begin with one of these words.
        if matches!(self.peek_at(1).tok, Tok::Punct(b'.')) {
            return Ok(None);
        }
        let shown = if self.eat_words(&["regions", "from", "database"]) {
            ShowRegions::Database(self.shown_database()?)
        } else if self.eat_words(&["regions", "from", "cluster"]) || self.eat_words(&["regions"]) {
            ShowRegions::Cluster
        } else if self.eat_words(&["survival", "goal", "from", "database"]) {
            ShowRegions::SurvivalGoal(self.shown_database()?)
        } else if self.eat_words(&["localities"]) {
            ShowRegions::Localities
        } else {
            return Ok(None);
        };
        Ok(Some(Statement::ShowRegions(shown)))
    }

    fn shown_database(&mut self) -> Result<Option<String>> {
        match self.peek().tok {
            Tok::Word | Tok::Quoted | Tok::UnicodeQuoted => Ok(Some(self.col_id()?.text.to_string())),
            _ => Ok(None),
        }
    }

    /// PRIMARY REGION, SURVIVE or PLACEMENT.
    fn region_setting(&mut self) -> Result<Option<RegionChange>> {
        if self.eat_words(&["primary", "region"]) {
            return Ok(Some(RegionChange::Primary(self.region_name()?)));
        }
        if self.eat_words(&["survive"]) {
            let is_region = self.is_first_of("region", "zone")?;
            self.expect_word("failure")?;
            return Ok(Some(RegionChange::SurviveRegion(is_region)));
        }
        if self.eat_words(&["placement"]) {
            return Ok(Some(RegionChange::Restrict(self.is_first_of("restricted", "default")?)));
        }
        Ok(None)
    }

    /// Takes one of two words.
    fn is_first_of(&mut self, first: &str, second: &str) -> Result<bool> {
        self.eat_op("=");
        if self.eat_words(&[first]) { Ok(true) } else { self.expect_word(second).map(|()| false) }
    }

    fn region_name(&mut self) -> Result<String> {
        self.eat_op("=");
        if self.is_string() { self.string() } else { Ok(self.col_label()?.text.to_string()) }
    }
}
