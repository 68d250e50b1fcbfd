//! `#[boxed::future]` makes an `async fn` answer a `Pin<Box<dyn Future + Send>>`, so that it is compiled once.
//!
//! The body of a plain `async fn` is compiled in every crate that polls it, with all that it awaits, and its drop glue in every
//! codegen unit that drops it. `Box::pin` at the call changes neither. The attribute costs an allocation for each call, so it
//! belongs on functions that send a request or run once for a statement, and not on those that run for each row.
//!
//! The body becomes an `async move` block, which keeps only what it names. An argument by value that it does not use, or the
//! other fields of one, are dropped at the call. So leave the attribute off where those hold a lock or a file, as in `stop(self)`.
//!
//! The arguments share one lifetime with the future. `async-recursion` and `async-trait` give each its own, with a bound. Under such a
//! bound the compiler caches no proof that a type is `Send`, which costs minutes for futures that reach a whole session.

use proc_macro::TokenStream;
use quote::quote;
use syn::{
    FnArg, ItemFn, Lifetime, ParenthesizedGenericArguments, ReceiverKind, ReturnType, Type, parse_macro_input,
    parse_quote,
    visit_mut::{self, VisitMut},
};

/// `#[boxed::future(?Send)]` is for a future that stays on its thread.
#[proc_macro_attribute]
pub fn future(option: TokenStream, item: TokenStream) -> TokenStream {
    let ItemFn { attrs, vis, mut sig, block, .. } = parse_macro_input!(item as ItemFn);
    let send = match option.to_string().replace(' ', "").as_str() {
        "" => quote!(+ Send),
        "?Send" => quote!(),
        _ => return quote!(compile_error!("the only option is ?Send");).into(),
    };
    for input in &mut sig.inputs {
        match input {
            FnArg::Typed(argument) => Borrows.visit_type_mut(&mut argument.ty),
            FnArg::Receiver(receiver) => match &mut receiver.kind {
                ReceiverKind::Reference(_, elided @ None, _) => *elided = Some(parse_quote!('future)),
                ReceiverKind::Typed(_, written) => Borrows.visit_type_mut(written),
                _ => {}
            },
        }
    }
    sig.generics.lifetimes_mut().for_each(|named| named.bounds.push(parse_quote!('future)));
    for name in sig.generics.type_params().map(|parameter| parameter.ident.clone()).collect::<Vec<_>>() {
        sig.generics.make_where_clause().predicates.push(parse_quote!(#name: 'future));
    }
    sig.generics.params.insert(0, parse_quote!('future));
    let output = match &sig.output {
        ReturnType::Default => quote!(()),
        ReturnType::Type(_, written) => quote!(#written),
    };
    sig.asyncness = None;
    sig.output = parse_quote!(-> ::core::pin::Pin<Box<dyn Future<Output = #output> #send + 'future>>);
    quote! {
        #(#attrs)*
        #[allow(mismatched_lifetime_syntaxes, clippy::multiple_bound_locations, clippy::type_complexity)]
        #vis #sig { Box::pin(async move #block) }
    }
    .into()
}

/// Gives the elided lifetimes of an argument the name `'future`.
struct Borrows;

impl VisitMut for Borrows {
    fn visit_type_mut(&mut self, written: &mut Type) {
        match written {
            // What is behind a reference outlives it, and may be invariant.
            Type::Reference(reference) => _ = reference.lifetime.get_or_insert_with(|| parse_quote!('future)),
            Type::ImplTrait(opaque) => opaque.bounds.push(parse_quote!('future)),
            Type::FnPtr(_) => {}
            _ => visit_mut::visit_type_mut(self, written),
        }
    }

    fn visit_lifetime_mut(&mut self, lifetime: &mut Lifetime) {
        if lifetime.ident == "_" {
            *lifetime = parse_quote!('future);
        }
    }

    /// The lifetimes in `Fn(&T)` belong to each call.
    fn visit_parenthesized_generic_arguments_mut(&mut self, _: &mut ParenthesizedGenericArguments) {}
}
