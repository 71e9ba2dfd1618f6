//! CREATE, ALTER and DROP SUBSCRIPTION. Each function begins after the word SUBSCRIPTION.

use datum::Result;

use crate::ast::Statement;
use crate::clause::{ConnectionText, SubscriptionAction as Action, SubscriptionChange};
use crate::keywords::K;
use crate::parser::Parser;

impl Parser<'_> {
    pub(super) fn create_subscription(&mut self) -> Result<Statement> {
        let name = self.col_id()?.text.to_string();
        self.expect(K::CONNECTION)?;
        let connection = ConnectionText(self.string()?);
        let action = Action::Create(connection, self.subscribed_publications()?);
        self.subscription_change(name, action)
    }

    pub(super) fn alter_subscription(&mut self) -> Result<Statement> {
        let name = self.col_id()?.text.to_string();
        let word = self.next();
        let action = match word.kw {
            K::CONNECTION => Action::Connection(ConnectionText(self.string()?)),
            K::SET if self.is_punct(b'(') => Action::Set,
            K::SET => Action::SetPublications(self.subscribed_publications()?),
            K::ADD => Action::AddPublications(self.subscribed_publications()?),
            K::DROP => Action::DropPublications(self.subscribed_publications()?),
            K::REFRESH if self.is(K::SEQUENCES) => {
                self.expect(K::SEQUENCES).map(|()| Action::RefreshSequences)?
            }
            K::REFRESH => self.expect(K::PUBLICATION).map(|()| Action::RefreshPublications)?,
            K::ENABLE => Action::Enable,
            K::DISABLE => Action::Disable,
            K::SKIP => Action::Skip,
            K::OWNER => {
                self.expect(K::TO)?;
                Action::Owner(self.role()?.text.to_string())
            }
            K::RENAME => {
                self.expect(K::TO)?;
                Action::Rename(self.col_id()?.text.to_string())
            }
            _ => return Err(self.error_at(word)),
        };
        self.subscription_change(name, action)
    }

    pub(super) fn drop_subscription(&mut self) -> Result<Statement> {
        let (if_exists, name) = (self.if_exists(), self.col_id()?.text.to_string());
        // Nothing depends on a subscription.
        self.cascade();
        self.subscription_change(name, Action::Drop { if_exists })
    }

    fn subscribed_publications(&mut self) -> Result<Vec<String>> {
        self.expect(K::PUBLICATION)?;
        self.list(|p| Ok(p.col_id()?.text.to_string()))
    }

    /// Ends the statement with the options that its action takes.
    fn subscription_change(&mut self, name: String, action: Action) -> Result<Statement> {
        let has_options = match action {
            Action::Set | Action::Skip => true,
            Action::Create(..)
            | Action::SetPublications(_)
            | Action::AddPublications(_)
            | Action::DropPublications(_)
            | Action::RefreshPublications => self.eat(K::WITH),
            _ => false,
        };
        let options = if has_options { self.relation_options()? } else { Vec::new() };
        Ok(Statement::Subscription(Box::new(SubscriptionChange { name, action, options })))
    }
}
