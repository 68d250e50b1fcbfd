//! Operators and punctuation.

use sqlparser::tokenizer::Token;

use super::Lexer;

/// Characters that operators are made of.
const CHARACTERS: &[u8] = b"~!@#^&|`?+-*/%<>=";
/// With one of these an operator may end in a sign.
const FOREIGN: &[u8] = b"~!@#^&|`?%";

impl Lexer<'_> {
    /// An operator, punctuation, or a character that means nothing.
    pub(super) fn symbol(&mut self) -> Token {
        let rest = self.rest();
        let length = operator_length(rest.as_bytes());
        if length > 0 {
            self.skip(length);
            return operator(&rest[..length]);
        }
        let pairs = [("::", Token::DoubleColon), (":=", Token::Assignment), ("..", Token::Char('.'))];
        if let Some((pair, token)) = pairs.into_iter().find(|(pair, _)| rest.starts_with(pair)) {
            self.skip(pair.len());
            return token;
        }
        let character = rest.chars().next().unwrap_or(' ');
        self.skip(character.len_utf8());
        match character {
            ',' => Token::Comma,
            '(' => Token::LParen,
            ')' => Token::RParen,
            '[' => Token::LBracket,
            ']' => Token::RBracket,
            '.' => Token::Period,
            ';' => Token::SemiColon,
            ':' => Token::Colon,
            other => Token::Char(other),
        }
    }
}

/// Length of the operator that a text begins with. It ends where a comment begins; and `a*-b` is a product with a sign.
fn operator_length(text: &[u8]) -> usize {
    // No operator is longer than a name, and each of a long run of signs must not look at all the others.
    let run = text.iter().take(super::NAME_BYTES_MAX + 2).take_while(|byte| CHARACTERS.contains(byte)).count();
    let comment = text[..run].windows(2).position(|pair| pair == b"--" || pair == b"/*");
    let mut length = comment.unwrap_or(run);
    let is_foreign = text[..length].iter().any(|byte| FOREIGN.contains(byte));
    while length > 1 && !is_foreign && matches!(text[length - 1], b'+' | b'-') {
        length -= 1;
    }
    length
}

fn operator(text: &str) -> Token {
    match text {
        "=" => Token::Eq,
        "<>" | "!=" => Token::Neq,
        "<" => Token::Lt,
        ">" => Token::Gt,
        "<=" => Token::LtEq,
        ">=" => Token::GtEq,
        "=>" => Token::RArrow,
        "+" => Token::Plus,
        "-" => Token::Minus,
        "*" => Token::Mul,
        "/" => Token::Div,
        "%" => Token::Mod,
        "^" => Token::Caret,
        "||" => Token::StringConcat,
        "&" => Token::Ampersand,
        "|" => Token::Pipe,
        "#" => Token::Sharp,
        "~" => Token::Tilde,
        "~*" => Token::TildeAsterisk,
        "!~" => Token::ExclamationMarkTilde,
        "!~*" => Token::ExclamationMarkTildeAsterisk,
        "~~" => Token::DoubleTilde,
        "~~*" => Token::DoubleTildeAsterisk,
        "!~~" => Token::ExclamationMarkDoubleTilde,
        "!~~*" => Token::ExclamationMarkDoubleTildeAsterisk,
        "<<" => Token::ShiftLeft,
        ">>" => Token::ShiftRight,
        "&&" => Token::Overlap,
        "!" => Token::ExclamationMark,
        "!!" => Token::DoubleExclamationMark,
        "@" => Token::AtSign,
        "^@" => Token::CaretAt,
        "|/" => Token::PGSquareRoot,
        "||/" => Token::PGCubeRoot,
        "->" => Token::Arrow,
        "->>" => Token::LongArrow,
        "#>" => Token::HashArrow,
        "#>>" => Token::HashLongArrow,
        "#-" => Token::HashMinus,
        "@>" => Token::AtArrow,
        "<@" => Token::ArrowAt,
        "@?" => Token::AtQuestion,
        "@@" => Token::AtAt,
        "?" => Token::Question,
        "?&" => Token::QuestionAnd,
        "?|" => Token::QuestionPipe,
        other => geometric(other),
    }
}

fn geometric(text: &str) -> Token {
    match text {
        "@-@" => Token::AtDashAt,
        "?-" => Token::QuestionMarkDash,
        "?-|" => Token::QuestionMarkDashVerticalBar,
        "?||" => Token::QuestionMarkDoubleVerticalBar,
        "?#" => Token::QuestionMarkSharp,
        "##" => Token::DoubleSharp,
        "&<" => Token::AmpersandLeftAngleBracket,
        "&>" => Token::AmpersandRightAngleBracket,
        "&<|" => Token::AmpersandLeftAngleBracketVerticalBar,
        "|&>" => Token::VerticalBarAmpersandRightAngleBracket,
        "<->" => Token::TwoWayArrow,
        "<^" => Token::LeftAngleBracketCaret,
        ">^" => Token::RightAngleBracketCaret,
        "~=" => Token::TildeEqual,
        "<<|" => Token::ShiftLeftVerticalBar,
        "|>>" => Token::VerticalBarShiftRight,
        other => Token::CustomBinaryOperator(other.to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::operator_length;

    #[test]
    fn operators_end_where_postgresql_ends_them() {
        let cases = [
            ("<=+ 2", 2),
            ("*-1", 1),
            ("@-1", 2),
            ("!=-1", 3),
            ("<>-1", 2),
            ("+--comment", 1),
            ("*/*comment*/", 1),
            ("->>'a'", 3),
            ("a", 0),
            ("- -1", 1),
        ];
        for (text, length) in cases {
            assert_eq!(operator_length(text.as_bytes()), length, "{text}");
        }
    }
}
