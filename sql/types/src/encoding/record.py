#!/usr/bin/env python3
"""Writes characters.txt, the characters of every encoding that is converted, as a PostgreSQL server converts them.

Usage: record.py DATABASE_URL

A section for each encoding, named in brackets. Its lines have a code in hexadecimal and the characters of this code and of
those that follow it, up to the end of its last byte. A line after `<` counts only for what is read, one after `>` only for
what is written, one after `+` for a code that stands for two characters. What is left out: ASCII, and the codes of four bytes of GB18030, which follow a rule.
"""
import itertools
import pathlib
import subprocess
import sys

HERE = pathlib.Path(__file__).parent
ONE_BYTE = """LATIN1 LATIN2 LATIN3 LATIN4 LATIN5 LATIN6 LATIN7 LATIN8 LATIN9 LATIN10 WIN1256 WIN1258 WIN866 WIN874 KOI8R
    WIN1251 WIN1252 ISO_8859_5 ISO_8859_6 ISO_8859_7 ISO_8859_8 WIN1250 WIN1253 WIN1254 WIN1255 WIN1257 KOI8U""".split()
MORE_BYTES = "EUC_JP EUC_CN EUC_KR EUC_TW EUC_JIS_2004 SJIS BIG5 GBK UHC GB18030 JOHAB SHIFT_JIS_2004".split()
# What may stand before the last two bytes of a code.
PREFIXES = {"EUC_JP": ["8f"], "EUC_JIS_2004": ["8f"], "EUC_TW": [f"8ea{plane}" for plane in range(1, 8)]}

FUNCTIONS = """
    create function pg_temp.read(bytea, name) returns text language plpgsql as
        $$ begin return convert_from($1, $2); exception when others then return null; end $$;
    create function pg_temp.written(text, name) returns bytea language plpgsql as
        $$ begin return convert_to($1, $2); exception when others then return null; end $$;"""


def ask(url, sql):
    run = subprocess.run(["psql", "-X", "-q", "-A", "-t", "-F", " ", "-v", "ON_ERROR_STOP=1", url],
                         input=FUNCTIONS + sql, stdout=subprocess.PIPE, text=True, check=True)
    return [line.split(" ") for line in run.stdout.splitlines()]


def read(url, name):
    """Code to character, and to two characters."""
    prefixes = ["", *PREFIXES.get(name, [])] if name in MORE_BYTES else []
    codes = "select set_byte('\\x00', 0, n) code from generate_series(128, 255) n"
    for prefix in prefixes:
        codes += f""" union all select '\\x{prefix}'::bytea || set_byte(set_byte('\\x0000', 0, n), 1, m)
            from generate_series(128, 255) n, generate_series(48, 255) m"""
    rows = ask(url, f"""select encode(code, 'hex'), ascii(text), ascii(substr(text, 2)) from ({codes}) codes,
        lateral (select pg_temp.read(code, '{name}') text) found where length(text) <= 2""")
    single = {code: int(first) for code, first, second in rows if second == "0"}
    # Others are two codes.
    pairs = {code: chr(int(first)) + chr(int(second)) for code, first, second in rows
             if second != "0" and code[:2] not in single and int(second) > 127}
    return single, pairs


def written(url, name):
    """Character to code."""
    rows = ask(url, f"""select c, encode(code, 'hex') from generate_series(128, 195103) c,
        lateral (select pg_temp.written(chr(c), '{name}') code where c not between 55296 and 57343) found
        where code is not null""")
    return {int(character): code for character, code in rows if name != "GB18030" or len(code) == 4}


def lines(mark, codes):
    """Lines of codes that follow each other."""
    numbered = enumerate(sorted(codes.items()))
    for _, run in itertools.groupby(numbered, lambda item: (item[1][0][:-2], int(item[1][0][-2:], 16) - item[0])):
        run = [pair for _, pair in run]
        yield f"{mark}{run[0][0]} {''.join(chr(character) for _, character in run)}\n"


def main():
    out = []
    for name in ONE_BYTE + MORE_BYTES:
        codes, pairs = read(sys.argv[1], name)
        # What has one byte is written as it is read.
        characters = written(sys.argv[1], name) if name in MORE_BYTES else {c: code for code, c in codes.items()}
        both = {code: character for code, character in codes.items() if characters.get(character) == code}
        only_read = {code: character for code, character in codes.items() if code not in both}
        only_written = {code: character for character, code in characters.items() if codes.get(code) != character}
        out += [f"[{name}]\n", *lines("", both), *lines("<", only_read), *lines(">", only_written)]
        out += [f"+{code} {text}\n" for code, text in sorted(pairs.items())]
    (HERE / "characters.txt").write_text("".join(out), encoding="utf-8", newline="\n")


if __name__ == "__main__":
    main()
