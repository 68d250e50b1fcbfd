//! Walks over syntax trees.
//!
//! sqlparser's own `Visit` is generic over the visitor, so that the walk over every kind of node is compiled again for each one: most of
//! a megabyte of machine code. Here it is compiled once to read and once to change, and visitors are trait objects.

use std::ops::ControlFlow;

use sqlparser::ast::{self, Expr, Ident, ObjectName, Query, TableFactor, Value};

/// Is shown the nodes of a tree. `Break` ends the walk.
pub trait Visitor {
    /// A query, before what is in it.
    fn pre_visit_query(&mut self, _query: &Query) -> ControlFlow<()> {
        ControlFlow::Continue(())
    }

    /// A query, after what is in it.
    fn post_visit_query(&mut self, _query: &Query) -> ControlFlow<()> {
        ControlFlow::Continue(())
    }

    /// The name of a relation.
    fn pre_visit_relation(&mut self, _name: &ObjectName) -> ControlFlow<()> {
        ControlFlow::Continue(())
    }

    /// An item of FROM, before what is in it.
    fn pre_visit_table_factor(&mut self, _factor: &TableFactor) -> ControlFlow<()> {
        ControlFlow::Continue(())
    }

    /// An expression, before its operands.
    fn pre_visit_expr(&mut self, _expr: &Expr) -> ControlFlow<()> {
        ControlFlow::Continue(())
    }
}

/// May change the nodes of a tree, inner ones first. `Break` ends the walk.
pub trait VisitorMut {
    /// A query.
    fn post_visit_query(&mut self, _query: &mut Query) -> ControlFlow<()> {
        ControlFlow::Continue(())
    }

    /// An expression.
    fn post_visit_expr(&mut self, _expr: &mut Expr) -> ControlFlow<()> {
        ControlFlow::Continue(())
    }

    /// A literal.
    fn post_visit_value(&mut self, _value: &mut Value) -> ControlFlow<()> {
        ControlFlow::Continue(())
    }

    /// One part of a name.
    fn post_visit_ident(&mut self, _ident: &mut Ident) -> ControlFlow<()> {
        ControlFlow::Continue(())
    }
}

/// A node at which a walk can begin.
pub trait Visit {
    /// Shows this node and all below it to a visitor.
    fn visit(&self, visitor: &mut dyn Visitor) -> ControlFlow<()>;
}

/// The same for a walk that changes nodes.
pub trait VisitMut {
    /// Shows this node and all below it to a visitor.
    fn visit_mut(&mut self, visitor: &mut dyn VisitorMut) -> ControlFlow<()>;
}

/// Calls `each` for every expression, parents first, until it breaks.
pub fn visit_expressions<B>(node: &impl Visit, each: impl FnMut(&Expr) -> ControlFlow<B>) -> ControlFlow<B> {
    struct Expressions<F, B>(Each<F, B>);
    impl<B, F: FnMut(&Expr) -> ControlFlow<B>> Visitor for Expressions<F, B> {
        fn pre_visit_expr(&mut self, expr: &Expr) -> ControlFlow<()> {
            self.0.show(expr)
        }
    }
    let mut visitor = Expressions(Each::new(each));
    let _ = node.visit(&mut visitor);
    visitor.0.flow
}

/// Calls `each` for the name of every relation, until it breaks.
pub fn visit_relations<B>(node: &impl Visit, each: impl FnMut(&ObjectName) -> ControlFlow<B>) -> ControlFlow<B> {
    struct Relations<F, B>(Each<F, B>);
    impl<B, F: FnMut(&ObjectName) -> ControlFlow<B>> Visitor for Relations<F, B> {
        fn pre_visit_relation(&mut self, name: &ObjectName) -> ControlFlow<()> {
            self.0.show(name)
        }
    }
    let mut visitor = Relations(Each::new(each));
    let _ = node.visit(&mut visitor);
    visitor.0.flow
}

/// Lets `change` change every expression, operands first.
pub fn change_expressions(node: &mut impl VisitMut, change: impl FnMut(&mut Expr)) {
    struct Expressions<F>(F);
    impl<F: FnMut(&mut Expr)> VisitorMut for Expressions<F> {
        fn post_visit_expr(&mut self, expr: &mut Expr) -> ControlFlow<()> {
            self.0(expr);
            ControlFlow::Continue(())
        }
    }
    let _ = node.visit_mut(&mut Expressions(change));
}

/// A closure, and what it has answered last.
struct Each<F, B> {
    each: F,
    flow: ControlFlow<B>,
}

impl<F, B> Each<F, B> {
    fn new(each: F) -> Self {
        Self { each, flow: ControlFlow::Continue(()) }
    }

    fn show<N>(&mut self, node: &N) -> ControlFlow<()>
    where
        F: FnMut(&N) -> ControlFlow<B>,
    {
        self.flow = (self.each)(node);
        if self.flow.is_break() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    }
}

/// The only visitor that sqlparser gets to see.
struct Erased<V>(V);

impl ast::Visitor for Erased<&mut dyn Visitor> {
    type Break = ();

    fn pre_visit_query(&mut self, query: &Query) -> ControlFlow<()> {
        self.0.pre_visit_query(query)
    }

    fn post_visit_query(&mut self, query: &Query) -> ControlFlow<()> {
        self.0.post_visit_query(query)
    }

    fn pre_visit_relation(&mut self, name: &ObjectName) -> ControlFlow<()> {
        self.0.pre_visit_relation(name)
    }

    fn pre_visit_table_factor(&mut self, factor: &TableFactor) -> ControlFlow<()> {
        self.0.pre_visit_table_factor(factor)
    }

    fn pre_visit_expr(&mut self, expr: &Expr) -> ControlFlow<()> {
        self.0.pre_visit_expr(expr)
    }
}

impl ast::VisitorMut for Erased<&mut dyn VisitorMut> {
    type Break = ();

    fn post_visit_query(&mut self, query: &mut Query) -> ControlFlow<()> {
        self.0.post_visit_query(query)
    }

    fn post_visit_expr(&mut self, expr: &mut Expr) -> ControlFlow<()> {
        self.0.post_visit_expr(expr)
    }

    fn post_visit_value(&mut self, value: &mut ast::ValueWithSpan) -> ControlFlow<()> {
        self.0.post_visit_value(&mut value.value)
    }

    fn post_visit_ident(&mut self, ident: &mut Ident) -> ControlFlow<()> {
        self.0.post_visit_ident(ident)
    }
}

/// One by one, since a blanket implementation would be compiled in the crates that call it.
macro_rules! nodes {
    ($($node:ident),*; mut $($changed:ident),*) => {
        $(impl Visit for ast::$node {
            #[inline(never)]
            fn visit(&self, visitor: &mut dyn Visitor) -> ControlFlow<()> {
                ast::Visit::visit(self, &mut Erased(visitor))
            }
        })*
        $(impl VisitMut for ast::$changed {
            #[inline(never)]
            fn visit_mut(&mut self, visitor: &mut dyn VisitorMut) -> ControlFlow<()> {
                ast::VisitMut::visit(self, &mut Erased(visitor))
            }
        })*
    };
}

nodes! {
    Assignment, Expr, Function, FunctionArguments, JoinOperator, Query, Select, SelectItem, SetExpr, Statement, TableFactor,
    TableWithJoins, UpdateTableFromKind, With;
    mut Expr, Ident, ObjectName, Query, Statement
}

impl<T: Visit> Visit for Box<T> {
    fn visit(&self, visitor: &mut dyn Visitor) -> ControlFlow<()> {
        T::visit(self, visitor)
    }
}

impl<T: Visit> Visit for Option<T> {
    fn visit(&self, visitor: &mut dyn Visitor) -> ControlFlow<()> {
        self.iter().try_for_each(|node| node.visit(visitor))
    }
}

impl<T: Visit> Visit for Vec<T> {
    fn visit(&self, visitor: &mut dyn Visitor) -> ControlFlow<()> {
        self.iter().try_for_each(|node| node.visit(visitor))
    }
}
