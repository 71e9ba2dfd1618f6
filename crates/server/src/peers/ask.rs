//! [`Ask`]: a call to another node that knows the type of its answer, and [`calls!`], which declares such calls.
//!
//! One declaration gives the variant that is sent, the function that makes it, and the code that answers it. So the
//! compiler checks both ends against the same type.

use std::marker::PhantomData;

use base::version::Version;
use proto::wire::message::encode;
use serde::Serialize;

use super::calls::Call;

/// A message whose answer is an `A`.
pub struct Ask<A, M = Call> {
    message: M,
    answer: PhantomData<fn() -> A>,
}

impl<A, M> Ask<A, M> {
    /// For [`calls!`], and for a call whose content decides the type of its answer.
    pub(crate) fn declared(message: M) -> Ask<A, M> {
        Ask { message, answer: PhantomData }
    }

    /// What is sent.
    pub fn message(&self) -> &M {
        &self.message
    }

    /// The same question inside of a call.
    pub(crate) fn inside(self, call: impl FnOnce(M) -> Call) -> Ask<A> {
        Ask::declared(call(self.message))
    }
}

impl<A> Ask<A> {
    /// See [`Call::since`].
    pub fn since(&self) -> Version {
        self.message.since()
    }
}

/// Why a node gives no answer of the declared type.
pub(crate) enum NoAnswer {
    /// It starts or stops, and the call had no effect. The caller gets `NotSent`.
    NoEffect,
    /// It cannot answer. The caller gets `Lost`.
    Failed,
}

impl NoAnswer {
    pub(crate) fn to_bytes(&self) -> Vec<u8> {
        match self {
            NoAnswer::NoEffect => Vec::new(),
            // No type has this encoding.
            NoAnswer::Failed => vec![u8::MAX],
        }
    }
}

/// Answers a variant that only keeps the number of a call which no supported release sends.
pub(crate) fn retired() -> Result<(), NoAnswer> {
    Err(NoAnswer::Failed)
}

/// An answer that is encoded already, because its type is declared with an inner question. Nobody can ask for it.
pub(crate) struct Encoded(pub Vec<u8>);

/// What a node can answer.
pub(crate) trait Answer {
    fn encoded(self) -> Encoded;
}

impl<T: Serialize> Answer for T {
    fn encoded(self) -> Encoded {
        Encoded(encode(&self))
    }
}

impl Answer for Encoded {
    fn encoded(self) -> Encoded {
        self
    }
}

/// Declares an enum of messages. The order of its variants is a part of the protocol.
///
/// ```text
///   Variant function(field: Type) -> Answer [since VERSION], about => expression that answers;
/// ```
///
/// The head names the type of `about` if the variants have one, what the function wraps a variant in, and the arguments
/// that the expressions have beside the fields. An expression may leave with a [`NoAnswer`] by `?`. Only a message that
/// is newer than [`Version::OLDEST`] has `since`.
macro_rules! calls {
    (
        $(#[$doc:meta])*
        pub enum $name:ident $(: $about_type:ty)?, sent as $sent:ty = $wrap:expr, answered with $arguments:tt;
        $(
            $(#[$variant_doc:meta])*
            $variant:ident $function:ident
            $(($($unnamed:ident: $unnamed_type:ty),*))? $({ $($named:ident: $named_type:ty),* })?
            -> $answer:ty $([since $since:expr])? $(, $about:expr)? => $answering:expr;
        )*
    ) => {
        $(#[$doc])*
        #[derive(serde::Serialize, serde::Deserialize)]
        pub enum $name {
            $($(#[$variant_doc])* $variant $(($($unnamed_type),*))? $({ $($named: $named_type),* })?,)*
        }

        // Nobody asks for a retired call, or for an `Encoded` answer.
        #[allow(dead_code)]
        impl $name {
            $(
                $(#[$variant_doc])*
                pub(crate) fn $function(
                    $($($unnamed: $unnamed_type),*)? $($($named: $named_type),*)?
                ) -> $crate::peers::ask::Ask<$answer, $sent> {
                    $crate::peers::ask::Ask::declared($wrap($name::$variant $(($($unnamed),*))? $({ $($named),* })?))
                }
            )*

            #[allow(unused_variables)]
            pub(crate) fn about(&self) $(-> $about_type)? {
                match self {
                    $($name::$variant $(($($unnamed),*))? $({ $($named),* })? => { $($about)? })*
                }
            }

            /// The oldest version that knows this message. It is not sent to a node with an older binary.
            #[allow(unused_variables)]
            pub fn since(&self) -> base::version::Version {
                match self {
                    $($name::$variant $(($($unnamed),*))? $({ $($named),* })?
                        => base::version::Version::OLDEST $(.max($since))?,)*
                }
            }
        }

        $crate::peers::ask::calls!(@answer $name $arguments message => match message {
            $($name::$variant $(($($unnamed),*))? $({ $($named),* })? => {
                let answer: $answer = $answering;
                $crate::peers::ask::Answer::encoded(answer)
            })*
        });
    };
    (@answer $name:ident ($($argument:ident: $type:ty),*) $message:ident => $answering:expr) => {
        impl $name {
            /// Answers the message at the node that it was sent to.
            pub(crate) async fn answer(
                self,
                $($argument: $type),*
            ) -> Result<$crate::peers::ask::Encoded, $crate::peers::ask::NoAnswer> {
                let $message = self;
                Ok($answering)
            }
        }
    };
}
pub(crate) use calls;
