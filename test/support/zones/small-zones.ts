// SPDX-License-Identifier: Apache-2.0
/**
 * Random texts of small zones, at the edge of what compiles without a finding. Few labels make names
 * meet: aliases as targets, records below cuts, copies, common endings.
 */
import { nextRandom, type Prng } from "../prng.ts";
import { one } from "./random-zone.ts";

/** One character for each octet. */
export interface SmallZone {
  readonly apex: string;
  readonly text: string;
}

const words = (text: string): string[] => text.split(" ");
const below = (random: Prng, count: number): number => nextRandom(random) % count;
const rarely = (random: Prng, usual: string, odd: readonly string[]): string =>
  below(random, 40) === 0 ? one(random, odd) : usual;

const APEXES = words("example.org. example.org. example.org. A.b. b. . *.b. a\\.b.c b.b.");
const LABELS = words("a b c B ns www _s *");
const ODD_LABELS = [
  ...words('# #a a@b \\@ \\046 \\065 \\200 \\195\\188 \xc3\xbc \\1 \\256 ** $a "a" \\# in 1 org'),
  ...["", "l".repeat(63), "l".repeat(64), Array(4).fill("m".repeat(59)).join(".")],
];
const PERIODS = words("0 1h30m 1W 1h30 h 2147483647 2147483648 4294967295 4294967296 7102w 007");
const NUMBERS = words('255 256 65535 65536 -1 01 1a "1"');
const IPV4 = words("0.0.0.0 255.255.255.255 1.2.3 1.2.3.4. 1.2.3.256 01.2.3.4 1..2.3 1.2.3.4.5");
const IPV6 = [
  ...words(":: ::1 1:: : ::: 1:::2 1::2::3 :1::2 1::2: 12345:: ::ffff:1.2.3.4 G:: AbCd::"),
  ...words("1:2:3:4:5:6:7:8 1:2:3:4:5:6:7:: 1:2:3:4::5:6:7:8 1:2:3:4:5:6:7 1:2:3:4:5:6:7:8:9"),
];
const STRINGS = [
  ...words('"" \\# "\\#" a\\;b "\\"" \\255 \\25 "\xc3\xbc" \xfc \xe2\x80\x9ca "a a"b" "a\rb" $a'),
  ...[255, 256, 510, 511].map((size) => "x".repeat(size)),
  ...["\\120".repeat(64), "\\120".repeat(256), "(\n$INCLUDE a )", "(\n$GENERATE 1-2 )"],
];
const GENERIC = [
  ...[
    "A \\# 4 0a 000001",
    "A \\# 3 0a0000",
    "TYPE1 \\# 5 0a000001",
    "NS \\# 2 0100",
    "NS \\# 1 00",
  ],
  ...[
    "TYPE05 \\# 5 03c3bc6100",
    "MX \\# 4 0001c00c",
    "TXT \\# 2 0261",
    "TXT \\# 1 00",
    "TXT \\# 0",
  ],
  ...["CAA \\# 2 0000", "CAA \\# 3 000161", "CAA \\# 3 00012d", "TLSA \\# 3 010101", "TYPE0 a"],
];
/** Parameters of SVCB and HTTPS by key: a usual value, and odd ones. */
const PARAMS: readonly (readonly [key: string, usual: string, odd: readonly string[]])[] = [
  ["mandatory", "alpn", words("port,alpn ALPN alpn,alpn mandatory key1 ech alpn, ohttp,ipv4hint")],
  ["alpn", "h3,h2", [...words("h2, ,h2 a=b a\\\\,b \\104"), "p".repeat(255), "p".repeat(256)]],
  ["no-default-alpn", "", ["a"]],
  ["port", "443", words("0 65535 65536 00443 000443 1,2 -1 44a")],
  ["ipv4hint", "192.0.2.2,192.0.2.1", [...IPV4, "auto", "1.1.1.1,", "::1"]],
  ["ech", "AEX+/w==", words("AAAA AAB= AB== A=== ==== AA=A AAA AA AAAA==== AA==AA== A-_A")],
  [
    "ipv6hint",
    "2001:db8::1,::",
    [...IPV6, "auto", ",::", "::,".repeat(340), `${"::,".repeat(340)}::`],
  ],
  ["dohpath", "/q{?dns}", ["a;b", "a b", "a\\032", "\xc3\xbc"]],
  ["ohttp", "", ["0"]],
];
const ODD_PARAMS = words(
  'key3=ab key667=a key65535 tls-supported-groups=29 = alp "port=1" port= "1"',
);
/** Parameters in wire form; the first six may be valid. */
const WIRE_PARAMS = [
  ...words("000000020003 00010003026832 00020000 0003000201bb 00040004c0000201 0005000100"),
  ...words(
    "0000000400030001 000000020000 00000003000300 000000020021 00000000 0001000100 000100020268",
  ),
  ...words(
    "0002000100 0003000100 00040000 000400020000 00050000 00060000 00070000 00090002001d 00 0003",
  ),
  ...words("0003000300 ffff0000"),
];
/** What an edit puts into a text. */
const PIECES = [...'()";\\\n\r\t .@$*0\0', "\\\n", "\\\r", " IN ", " 5 ", "\n$ORIGIN a\n"];
const HEADS = [
  "\xef\xbb\xbf",
  "\xff\xfe",
  ";BIND LOG V9\n",
  ";\0;\0\n",
  "; \xfc\n",
  "\r",
  "\x1f\x8b",
];

function nameOf(random: Prng, apex: string): string {
  const labels = Array.from({ length: 1 + below(random, 3) }, () =>
    rarely(random, one(random, LABELS), ODD_LABELS),
  );
  const name = labels.join(".");
  const absolute = `${name}.${apex === "." ? "" : apex}`;
  const usual = one(random, [name, name, labels[0]!, absolute, absolute.toUpperCase(), "@"]);
  return rarely(random, usual, [absolute.slice(0, -1), ".", `${name}.`]);
}

/** Up to four, in any order. */
function paramsOf(random: Prng): string {
  const rows = new Set(Array.from({ length: below(random, 5) }, () => one(random, PARAMS)));
  const params = [...rows].map(([name, usual, odd]) => {
    const key = below(random, 8) === 0 ? name.toUpperCase() : name;
    const value = below(random, 4) === 0 ? one(random, [...odd, ""]) : usual;
    const text = one(random, [value === "" ? key : `${key}=${value}`, `${key}="${value}"`]);
    return rarely(random, text, [...ODD_PARAMS, `${text} ${text}`, `${key}= "${value}"`]);
  });
  return params.join(rarely(random, " ", ["", " ( ) "]));
}

/** An SVCB or HTTPS record, as a text or as the store has it. */
export function serviceOf(random: Prng, target: string): string {
  const type = one(random, ["HTTPS", "https", "SVCB", "TYPE65"]);
  if (below(random, 4) > 0) {
    return `${type} ${one(random, words("0 1 1 1 1 2"))} ${target} ${paramsOf(random)}`;
  }
  const params = WIRE_PARAMS.filter((_, i) => below(random, i < 6 ? 2 : 30) === 0).sort();
  if (below(random, 10) === 0) params.reverse();
  const hex = `000${below(random, 4)}${one(random, ["00", "014100", "016100"])}${params.join("")}`;
  return `${type} \\# ${hex.length / 2} ${hex}`;
}

function dataOf(random: Prng, apex: string, owner: string): string {
  const outside = (): string => `${one(random, LABELS)}.${one(random, ["x.", "a.x.", "A.x."])}`;
  const target = (): string =>
    below(random, 2) === 0 ? outside() : one(random, [nameOf(random, apex), owner, "ns"]);
  const number = (): string => rarely(random, String(below(random, 3)), NUMBERS);
  const string = (): string => rarely(random, one(random, ['"a ;(b"', "a", '"B"']), STRINGS);
  const hex = (): string => rarely(random, "aB01", ["a", "a b", "xy", "", '"ab"']);
  const forms = [
    () => `A ${rarely(random, `192.0.2.${below(random, 50)}`, IPV4)}`,
    () => `aaaa ${below(random, 6) === 0 ? one(random, IPV6) : `2001:db8::${below(random, 50)}`}`,
    () => `${one(random, ["CNAME", "PTR", "PTR", "NS"])} ${target()}`,
    () => `MX ${number()} ${target()}`,
    () => `MX ${number()} ${target()}`,
    () => `SRV ${number()} 0 ${number()} ${target()}`,
    () => `${one(random, ["TXT", "SPF"])} ${string()}${one(random, ["", ` ${string()}`])}`,
    () => `CAA ${number()} ${rarely(random, "Issue1", STRINGS)} ${string()}`,
    () => one(random, [`SSHFP 1 ${number()} ${hex()}`, `TLSA 3 1 1 ${hex()} ${hex()}`]),
    () => `DS ${number()} ${rarely(random, "13", ["ED25519", ...NUMBERS])} 2 ${hex()} ${hex()}`,
    () => serviceOf(random, one(random, [".", target()])),
  ];
  return rarely(random, one(random, forms)(), [...GENERIC, ...GENERIC, "SOA a b 1 2 3 4 5"]);
}

function linesOf(random: Prng, apex: string): string[] {
  const period = (usual: string): string => rarely(random, usual, PERIODS);
  const soa = `${nameOf(random, apex)} ${nameOf(random, apex)} ${period("7")}`;
  const lines = [
    rarely(random, `$TTL ${period("300")}`, ["", " $TTL 5", '"$TTL" 5', "$TTL 5 5", "$TTL"]),
    `@ SOA ${soa} ( 2h ${period("15m")} ; retry\n 1w ${period("600")} )`,
    rarely(random, one(random, ["@ NS ns\nns A 192.0.2.53", " NS a.x.\n NS b.a.x."]), [""]),
  ];
  let owner = "@";
  for (let count = below(random, 9); count > 0; count -= 1) {
    const isNew = below(random, 3) > 0;
    if (isNew) owner = nameOf(random, apex);
    const form = one(random, ["", "IN", "in 300", "5m IN"]);
    const head = rarely(random, form, [...PERIODS, "IN IN", "5 5", "CH", "CLASS1"]);
    lines.push(`${isNew ? owner : ""}\t${head} ${dataOf(random, apex, owner)}`);
    if (below(random, 12) === 0) lines.push(`$ORIGIN ${nameOf(random, apex)}`);
    if (below(random, 30) === 0) lines.push("cut NS a.b.cut", "a.b.cut A 192.0.2.1");
    if (below(random, 30) === 0) lines.push("cut NS x.", `cut ${dataOf(random, apex, "cut")}`);
    if (below(random, 30) === 0)
      lines.push(`${nameOf(random, apex)}.cut ${dataOf(random, apex, "cut")}`);
  }
  return lines;
}

/** Some characters are put in, left out or replaced. */
export function edited(random: Prng, text: string): string {
  const at = below(random, text.length + 1);
  const piece = one(random, [one(random, PIECES), String.fromCharCode(below(random, 256)), ""]);
  return text.slice(0, at) + piece + text.slice(at + below(random, 3));
}

export function randomSmallZone(random: Prng): SmallZone {
  const apex = one(random, APEXES);
  const end = one(random, ["\n", "\n", "\r\n", " ; remark\n\n"]);
  const text = rarely(random, "", HEADS) + linesOf(random, apex).join(end) + one(random, [end, ""]);
  return { apex, text: below(random, 3) === 0 ? edited(random, text) : text };
}
