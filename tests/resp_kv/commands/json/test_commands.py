"""Each JSON command with both kinds of path, as Redis's documentation describes it. On one node and three.

A case is a line of commands that `;` separates, and the reply to the last. Each begins with DOCUMENT under
the key `d`. A text stands for an error that begins with it.
"""

import pytest

DOCUMENT = b'{"a":[1,2,3],"n":1,"s":"ab","t":true,"o":{"a":[],"n":2.5,"s":"\xc3\xa9","t":false,"z":null}}'
NO_KEY = "ERR could not perform this operation on a key that doesn't exist"
NO_PATH = "ERR Path does not exist"
PATH_TYPE = "WRONGTYPE wrong type of path value"

GET_AND_SET = {
    "JSON.GET d": DOCUMENT, "JSON.GET d .": DOCUMENT, "JSON.GET d $": b"[%b]" % DOCUMENT,
    "JSON.GET d .o.n": b"2.5", "JSON.GET d o.n": b"2.5", "JSON.GET d $..n": b"[1,2.5]",
    "JSON.GET d ..n": b"1",
    "JSON.GET d $.no": b"[]", "JSON.GET d .no": NO_PATH, "JSON.GET no": None, "JSON.GET no $": None,
    "JSON.GET d .n s": b'{".n":1,"s":"ab"}', "JSON.GET d .n $.s $.no": b'{".n":[1],"$.s":["ab"],"$.no":[]}',
    "JSON.GET d .n .no": NO_PATH, "JSON.GET d NOESCAPE .o.s": '"é"'.encode(),
    "JSON.GET d INDENT > NEWLINE | SPACE _ .n .a .o.a":
        b'{|>".n":_1,|>".a":_[|>>1,|>>2,|>>3|>],|>".o.a":_[]|}',
    "JSON.GET d $.n newline |": b"[|1|]", "JSON.GET d INDENT": "ERR wrong number of arguments",
    "JSON.GET d FORMAT EXPAND $": "ERR FORMAT argument is not supported on RESP2",
    "JSON.SET d $.n 7; JSON.GET d n": b"7", "JSON.SET d ..s {}; JSON.GET d $..s": b"[{},{}]",
    "JSON.SET d $.a[-1] 0; JSON.GET d a": b"[1,2,0]", "JSON.SET d $..* 0; JSON.GET d o": b"0",
    "JSON.SET d .o.new 1; JSON.OBJKEYS d o": [b"a", b"n", b"s", b"t", b"z", b"new"],
    "JSON.SET d $.n 7 NX": None, "JSON.SET d $.new 7 nx": b"OK", "JSON.SET d $.a[0] 7 NX": None,
    "JSON.SET d $.new 7 XX": None, "JSON.SET d $.n 7 XX": b"OK", "JSON.SET d $ 7 NX": None,
    "JSON.SET new $ 7 XX": None, "JSON.SET new $.a 7 XX": None, "JSON.SET new . 7 NX; JSON.GET new": b"7",
    "JSON.SET d $.no.x 1": None, "JSON.SET d $.n.x 1": None,
    "JSON.SET d $.a[3] 1": "ERR array index out of range",
    "JSON.SET d $..new 1": "ERR wrong static path",
    "JSON.SET new $.a 1": "ERR new objects must be created at",
    "JSON.SET d $ 1 NX XX": "ERR syntax error", "JSON.SET d $ 1 FORMAT JSON": b"OK",
    "JSON.SET d $ 1 FORMAT BSON": "ERR wrong format", "JSON.SET d $ 1 FPHA FP8": "ERR invalid FPHA type",
    'JSON.SET d $ {"v":[0.3,1,3.14159265],"x":3.14159265} FPHA FP16; JSON.GET d':
        b'{"v":[0.3,1.0,3.14],"x":3.14159265}',
    "JSON.SET d $ [[0.10000000149011612,3.14159265358]] FPHA fp32; JSON.GET d": b"[[0.1,3.1415927]]",
    "JSON.SET d $ [0.3,3.14159] FPHA BF16; JSON.GET d": b"[0.3,3.14]",
    "JSON.SET d $ [1,1e10] FPHA FP16": "ERR value out of range for FP16",
    "JSON.SET e $ [5]; SET s x; JSON.MGET d e no s $.n": [b"[1]", b"[]", None, None],
    "JSON.SET e $ [5]; JSON.MGET d e d .n": [b"1", None, b"1"],
    "JSON.MSET d $.n 5 e $ {\"x\":6}; JSON.MGET d e $..[\"n\",\"x\"]": [b"[5,2.5]", b"[6]"],
    "JSON.MSET d $.n 5 {d}e $ {} {d}e $.x 6": "ERR new objects must be created at",
    "JSON.MSET d $.x 1 d $.x 2 d $.n 3 d $.n 4; JSON.GET d x n": b'{"x":1,"n":4}',
    "JSON.MSET d $[?(@.n==2.5)].n 3 d $[?(@.n==2.5)].s 9; JSON.GET d o.n o.s": b'{"o.n":3,"o.s":9}',
    "JSON.MSET d $.a [0,0] d $..a[*] 7 d $..n 8; JSON.GET d $..[\"a\",\"n\"]": b"[[7,7],8,[],8]",
    "JSON.MSET d $.a [] d $.a[1] 5; JSON.GET d a": b"[]",
    "JSON.MSET d $.n 5 e": "ERR wrong number of arguments",
    "JSON.MSET d $.n 5 {d}e $.x 1": "ERR new objects must be created at",
    "JSON.MSET d $.n 5 e $ x": "ERR invalid JSON",
    'JSON.MERGE d $.o {"a":null,"n":{"x":1,"y":null},"new":2}; JSON.GET d o':
        '{"n":{"x":1},"s":"é","t":false,"z":null,"new":2}'.encode(),
    "JSON.MERGE d $..a [9]; JSON.GET d $..a": b"[[9],[9]]", "JSON.MERGE d $.new 1; JSON.GET d new": b"1",
    "JSON.MERGE new $ [1]; JSON.GET new": b"[1]", "JSON.MERGE d $.no.x 1": None,
    "JSON.MERGE new $.a 1": "ERR new objects must be created at", "JSON.MERGE d $ 1 NX": "ERR syntax error",
}
REMOVING = {
    "JSON.DEL d $..a": 2, "JSON.FORGET d .no": 0, "JSON.DEL no": 0, "JSON.DEL d $..*": 5, "JSON.DEL d": 1,
    "JSON.DEL d $.a[0,2,0]; JSON.GET d a": b"[2]", "JSON.DEL d .; EXISTS d": 0, "JSON.DEL d $.*; EXISTS d": 0,
    "JSON.DEL d $.o.*; JSON.GET d o": b"{}", "JSON.DEL d n; JSON.OBJKEYS d": [b"a", b"s", b"t", b"o"],
    "JSON.CLEAR d $.*": 3, "JSON.CLEAR d $.o.*": 1, "JSON.CLEAR d $..*": 3, "JSON.CLEAR no": NO_KEY,
    "JSON.CLEAR d $.*; JSON.GET d": b'{"a":[],"n":0,"s":"ab","t":true,"o":{}}',
    "JSON.CLEAR d; JSON.GET d": b"{}",
}
SCALARS = {
    "JSON.NUMINCRBY d $..n 2": b"[3,4.5]", "JSON.NUMINCRBY d ..n 2": b"4.5", "JSON.NUMINCRBY d n 1.0": b"2.0",
    "JSON.NUMINCRBY d $.* 1": b"[null,2,null,null,null]", "JSON.NUMINCRBY d $.no 1": b"[]",
    "JSON.NUMINCRBY d $.a[0,0] 1": b"[2,3]", "JSON.NUMINCRBY d .s 1": NO_PATH,
    "JSON.NUMINCRBY no $ 1": NO_KEY,
    "JSON.NUMINCRBY d n 9223372036854775806": b"9223372036854775807",
    "JSON.NUMINCRBY d n 9223372036854775807": "ERR numeric overflow",
    "JSON.NUMINCRBY d n 18446744073709551614": b"18446744073709551615",
    "JSON.NUMINCRBY d $.a[*] 9223372036854775805": "ERR numeric overflow",
    "JSON.NUMINCRBY d n true": "ERR bad input",
    "JSON.NUMMULTBY d $..n -2": b"[-2,-5.0]", "JSON.NUMMULTBY d o.n 1e308": "ERR result is not a number",
    "JSON.NUMPOWBY d $.a[*] 3": b"[1,8,27]", "JSON.NUMPOWBY d o.n 2": b"6.25",
    "JSON.NUMPOWBY d a[1] 999999999999": "ERR numeric overflow",
    "JSON.NUMPOWBY d a[1] -1": "ERR numeric overflow",
    "JSON.TOGGLE d $..t": [0, 1], "JSON.TOGGLE d $.n": [None], "JSON.TOGGLE d .t": b"false",
    "JSON.TOGGLE d .n": NO_PATH, "JSON.TOGGLE no $": NO_KEY,
    'JSON.STRAPPEND d $..s "\\n"': [3, 3], 'JSON.STRAPPEND d s "\\u0063"; JSON.GET d s': b'"abc"',
    'JSON.SET d $ "a"; JSON.STRAPPEND d "b"': 2, 'JSON.STRAPPEND d $.n "x"': [None],
    'JSON.STRAPPEND d n "x"': NO_PATH, "JSON.STRAPPEND d s 1": PATH_TYPE,
    "JSON.STRAPPEND d s x": "ERR invalid JSON",
    "JSON.STRLEN d $..s": [2, 2], "JSON.STRLEN d $.n": [None], "JSON.STRLEN d s": 2,
    "JSON.STRLEN d": PATH_TYPE,
    "JSON.STRLEN no": None, "JSON.STRLEN no $": NO_KEY, "JSON.STRLEN d .no": NO_PATH,
}
ARRAYS = {
    "JSON.ARRAPPEND d $..a 4 {}": [5, 2], "JSON.ARRAPPEND d ..a 4; JSON.GET d $..a": b"[[1,2,3,4],[4]]",
    "JSON.ARRAPPEND d $.n 1": [None], "JSON.ARRAPPEND d n 1": NO_PATH, "JSON.ARRAPPEND no $ 1": NO_KEY,
    "JSON.ARRINSERT d $..a 0 8 9; JSON.GET d $..a": b"[[8,9,1,2,3],[8,9]]", "JSON.ARRINSERT d a 3 4": 4,
    "JSON.ARRINSERT d a -1 9; JSON.GET d a": b"[1,2,9,3]",
    "JSON.ARRINSERT d a -4 9": "ERR index out of bounds",
    "JSON.ARRINSERT d $..a 1 9": "ERR index out of bounds",
    "JSON.ARRINSERT d a x 9": "ERR value is not an integer",
    "JSON.ARRPOP d a": b"3", "JSON.ARRPOP d $..a 0": [b"1", None], "JSON.ARRPOP d a 99": b"3",
    "JSON.ARRPOP d a -99": b"1", "JSON.ARRPOP d a 1; JSON.GET d a": b"[1,3]", "JSON.ARRPOP d o.a": None,
    "JSON.ARRPOP d": NO_PATH,
    "JSON.SET d $ [[[1,2],[3,4]]]; JSON.ARRPOP d $..*": [b"[3]", b"2", b"4", *[None] * 4],
    "JSON.ARRTRIM d $..a 1 99": [2, 0], "JSON.ARRTRIM d a -2 -2; JSON.GET d a": b"[2]",
    "JSON.ARRTRIM d a 2 1": 0,
    "JSON.ARRTRIM d a 3 9": 0, "JSON.ARRTRIM d a -99 0": 1, "JSON.ARRTRIM d n 0 0": NO_PATH,
    "JSON.ARRLEN d $..a": [3, 0], "JSON.ARRLEN d $.n": [None], "JSON.ARRLEN d a": 3, "JSON.ARRLEN d": NO_PATH,
    "JSON.ARRLEN no": None, "JSON.ARRLEN no $": NO_KEY,
    "JSON.ARRINDEX d $..a 2": [1, -1], "JSON.ARRINDEX d a 2.0": -1, "JSON.ARRINDEX d a 1 1": -1,
    "JSON.ARRINDEX d a 3 0 2": -1, "JSON.ARRINDEX d a 3 0 0": 2, "JSON.ARRINDEX d a 2 -2 -1": 1,
    'JSON.SET d a [0,{"x":1,"y":[2]}]; JSON.ARRINDEX d a {"y":[2],"x":1}': 1, "JSON.ARRINDEX d $.n 1": [None],
    "JSON.ARRINDEX d n 1": PATH_TYPE, "JSON.ARRINDEX no $ 1": NO_PATH,
}
LOOKING = {
    "JSON.TYPE d": b"object", "JSON.TYPE d $.o.*": [b"array", b"number", b"string", b"boolean", b"null"],
    "JSON.TYPE d n": b"integer", "JSON.TYPE d no": None, "JSON.TYPE d $.no": [], "JSON.TYPE no $": None,
    "JSON.OBJKEYS d $[\"n\",\"o\"]": [None, [b"a", b"n", b"s", b"t", b"z"]], "JSON.OBJKEYS d no": None,
    "JSON.OBJKEYS d n": NO_PATH, "JSON.OBJKEYS no": None, "JSON.OBJKEYS no $": NO_KEY,
    "JSON.OBJLEN d": 5, "JSON.OBJLEN d $[\"n\",\"o\"]": [None, 5], "JSON.OBJLEN d no": None,
    "JSON.OBJLEN no": None,
    "JSON.OBJLEN d n": PATH_TYPE, "JSON.OBJLEN no $": NO_PATH,
    "JSON.RESP d $.a": [[b"[", 1, 2, 3]], "JSON.RESP no": None, "JSON.RESP d no": NO_PATH,
    "JSON.RESP d o": [b"{", b"a", [b"["], b"n", b"2.5", b"s", "é".encode(), b"t", b"false", b"z", None],
    "JSON.DEBUG MEMORY d": len(DOCUMENT), "JSON.DEBUG MEMORY d $..a": [7, 2], "JSON.DEBUG MEMORY no": 0,
    "JSON.DEBUG MEMORY no $": [], "JSON.DEBUG MEMORY d no": NO_PATH,
    "JSON.DEBUG OTHER": "ERR unknown subcommand",
}
RESP3 = {
    "JSON.NUMINCRBY d $..n 1": b"*2\r\n:2\r\n,3.5\r\n", "JSON.NUMINCRBY d .s 1": b"*1\r\n_\r\n",
    "JSON.TYPE d $.n": b"*1\r\n*1\r\n$7\r\ninteger\r\n", "JSON.TYPE d n": b"*1\r\n$7\r\ninteger\r\n",
    "JSON.TYPE no": b"*1\r\n_\r\n", "JSON.GET d $.n": b"$3\r\n[1]\r\n", "JSON.RESP d o.n": b",2.5\r\n",
    "JSON.GET d FORMAT STRING $.n": b"$3\r\n[1]\r\n",
    "JSON.GET d FORMAT STRINGS $": b"-ERR wrong reply format\r\n",
    "JSON.GET d FORMAT EXPAND $.t .s": b"*2\r\n*1\r\n#t\r\n*1\r\n$2\r\nab\r\n",
    'JSON.SET d $ {"k":[null]}; JSON.GET d FORMAT EXPAND': b"*1\r\n*1\r\n%1\r\n$1\r\nk\r\n*1\r\n_\r\n",
    "JSON.GET d FORMAT EXPAND1 $[\"a\",\"n\",\"s\"]": b'*1\r\n*3\r\n$7\r\n[1,2,3]\r\n:1\r\n$4\r\n"ab"\r\n',
    "JSON.ARRPOP d FORMAT EXPAND $.a": b"*1\r\n:3\r\n", "JSON.ARRPOP d FORMAT STRINGS a 0": b"$1\r\n1\r\n",
    "JSON.ARRPOP d FORMAT EXPAND a": b"-ERR Legacy paths are supported only with FORMAT STRINGS\r\n",
}


def last_command_of(server, line):
    server("DEL d e new s")
    assert server("JSON.SET d $", DOCUMENT) == b"OK"
    *earlier, last = line.split(";")
    for command in earlier:
        assert not isinstance(server(command), str), line
    return last


@pytest.mark.parametrize("cases", [GET_AND_SET, REMOVING, SCALARS, ARRAYS, LOOKING],
                         ids=["get and set", "removing", "scalars", "arrays", "looking"])
def test_replies(server, cases):
    for line, expected in cases.items():
        reply = server(last_command_of(server, line))
        if isinstance(expected, str):
            assert str(reply).startswith(expected), line
            assert server("JSON.GET d") == DOCUMENT and not server("EXISTS e new"), line
        else:
            assert reply == expected, line


def test_replies_of_resp3(server):
    server("HELLO 3")
    for line, expected in RESP3.items():
        assert server.client.send(*last_command_of(server, line).split()) == expected, line


def test_help(server):
    assert b"MEMORY <key> [<path>]" in server("JSON.DEBUG HELP")


@pytest.mark.parametrize(("given", "stored"), [
    (' { "z" : 1 ,\n"a":2, "z":3 } ', '{"z":3,"a":2}'),
    ("[1,1.0,1e2,1E+20,-0.0,1e-7]", "[1,1.0,100.0,1e20,-0.0,1e-7]"),
    ("[9223372036854775807,-9223372036854775808,18446744073709551615]", None),
    ('{"\\ud83d\\ude00\\u0000\\/":"1e+5 \\" \\\\"}', '{"😀\\u0000/":"1e+5 \\" \\\\"}'), ('"[1]"', None),
    ('"\u2028\x7f日本"', None), ("null", None)])
def test_what_survives(server, given, stored):
    assert server("JSON.SET d $", given) == b"OK"
    assert server("JSON.GET d") == (stored or given).encode()
