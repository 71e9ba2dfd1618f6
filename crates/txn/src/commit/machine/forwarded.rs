//! The steps of a forwarded commit, whose first validation takes the commands along (W1, W2).
//!
//! Until the answer comes, the machine is in the state of an ordinary validation. A refusal is the answer to that, and
//! nothing else was sent. With any other answer, and without one, the commands count as sent.

use base::Timestamp;
use proto::{KvError, Response};

use super::{Machine, State};
use crate::commit::{Action, Command, Form, Outcome, Replan, Sent};
use crate::planted::{self, Bug};

impl Machine {
    /// Lets [`Event::Start`](crate::commit::Event::Start) lead to [`Action::Forward`].
    pub fn allow_forwarding(&mut self) {
        self.may_forward = true;
    }

    pub(super) fn forward(&mut self) {
        let validate = Command::Validate { all: false, at: self.commit_ts };
        let commands = match self.plan.form {
            Form::OneRange => {
                vec![Command::Commit { at: self.commit_ts, exact: true, deadline: self.deadline }]
            }
            _ => (0..self.plan.parts.len()).map(|part| self.prepare_of(part)).collect(),
        };
        self.state = State::Validating;
        self.current.insert(Sent::Validate, (validate.clone(), 0));
        self.outstanding.insert(Sent::Validate);
        self.actions.push(Action::Forward { validate, commands });
    }

    /// The reads are validated, and these are the answers to the commands.
    pub(super) fn on_forwarded(&mut self, answers: Vec<Result<Response, KvError>>) {
        base::sometimes!("a commit was forwarded");
        self.outstanding.remove(&Sent::Validate);
        for (sent, answer) in self.note_commands().into_iter().zip(answers) {
            self.outstanding.remove(&sent);
            self.on_answer(sent, answer);
        }
    }

    /// The commands may take effect, but this coordinator does not know that it may send them itself.
    pub(super) fn on_forward_lost(&mut self) {
        self.outstanding.remove(&Sent::Validate);
        if planted::on(Bug::LostForwardFails) {
            self.fail(self.conflict(None, None));
        } else if self.plan.form == Form::OneRange {
            self.once.unanswered = true;
            self.again(Sent::Validate);
        } else {
            self.note_commands();
            self.outstanding.clear();
            self.abort(Outcome::Replan(Replan::Ranges { fresh_id: true }));
        }
    }

    /// Moves on as after a validation, but sends nothing. Returns the names of the commands.
    fn note_commands(&mut self) -> Vec<Sent> {
        let earlier = self.actions.len();
        if self.plan.form == Form::OneRange {
            self.send_commit(true);
        } else {
            self.start_preparing();
        }
        self.actions.truncate(earlier);
        self.outstanding.iter().copied().collect()
    }

    /// Whether the one-range command may take effect, although no validation is known to have succeeded.
    pub(super) fn is_in_doubt(&self) -> bool {
        self.plan.form == Form::OneRange && self.state == State::Validating && self.once.unanswered()
    }

    /// The validation has failed this time, which says nothing about the first time: a commit releases the locks that its
    /// guards ask for. A command whose deadline has passed writes nothing, but looks for earlier sends (T9).
    pub(super) fn look_for_forwarded(&mut self) {
        self.state = State::Committing;
        self.send(
            Sent::Commit,
            Command::Commit { at: self.commit_ts, exact: true, deadline: Timestamp::ZERO },
        );
    }
}
