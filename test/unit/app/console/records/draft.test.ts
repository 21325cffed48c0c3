// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  mergeRrsetChanges,
  readDraft,
  rrsetToDraft,
} from "../../../../../src/app/console/records/draft.ts";
import {
  parseTypedOwner,
  parseTypedSeconds,
  parseTypedTarget,
  secondsText,
  shortName,
} from "../../../../../src/app/console/records/names.ts";
import { plainText, quotedText } from "../../../../../src/app/console/records/strings.ts";

const ZONE = "example.org.";

test("names are read as people write them", () => {
  const owners = {
    "": ZONE,
    "@": ZONE,
    "Example.org": ZONE,
    " WWW ": `www.${ZONE}`,
    "www.example.org": `www.${ZONE}`,
    "www.example.net.": "www.example.net.",
    "myexample.org": `myexample.org.${ZONE}`,
    "a\\.example.org": `a\\.example.org.${ZONE}`,
    "a\\.": `a\\..${ZONE}`,
    "*.Bücher": `*.xn--bcher-kva.${ZONE}`,
  };
  for (const [typed, name] of Object.entries(owners))
    assert.equal(parseTypedOwner(typed, ZONE), name);
  assert.deepEqual(
    [parseTypedOwner("org", "org."), parseTypedOwner("org", "."), parseTypedOwner("@", ".")],
    ["org.org.", "org.", "."],
  );
  for (const typed of ["a b", "a..b", ".a", "x".repeat(64), "https://a.example/", "a;b"])
    assert.equal(typeof parseTypedOwner(typed, ZONE), "object", typed);
  const targets = ["mail", "mx.example.net", "@", "."].map((one) => parseTypedTarget(one, ZONE));
  assert.deepEqual(targets, [`mail.${ZONE}`, "mx.example.net.", ZONE, "."]);
  assert.equal(typeof parseTypedTarget("192.0.2.1", ZONE), "object");
});

test("a short name is never read as another one", () => {
  const names = [ZONE, `a\\.b.${ZONE}`, `example.org.${ZONE}`, `\\@.${ZONE}`];
  const shorts = names.map((one) => shortName(one, ZONE));
  assert.deepEqual(shorts, ["@", "a\\.b", `example.org.${ZONE}`, "\\@"]);
});

test("durations are written with units", () => {
  assert.deepEqual(
    ["0", " 300 ", "5m", "1H30M", "2 days", "1w"].map(parseTypedSeconds),
    [0, 300, 300, 5400, 172_800, 604_800],
  );
  for (const typed of ["", "-1", "1.5h", "1 2", "5 months", "h", "9999w"])
    assert.equal(typeof parseTypedSeconds(typed), "object", typed);
  assert.deepEqual([0, 90, 3600, 90_000].map(secondsText), ["0s", "1m 30s", "1h", "1d 1h"]);
});

test("text is taken with and without quotes", () => {
  const key = "k".repeat(300);
  const cases = [
    [" v=DMARC1; p=none ", '"v=DMARC1; p=none"'],
    ["“v=spf1 -all”", '"v=spf1 -all"'],
    ['say "ü" \\', '"say \\"\\195\\188\\" \\\\"'],
    ['( "v=DKIM1; "\n\t"p=abc" ) ; ----- key', '"v=DKIM1; " "p=abc"'],
    [
      "v=spf1 include:a.test \r\ninclude:b.test -all",
      '"v=spf1 include:a.test include:b.test -all"',
    ],
    ["v=spf1\nmx\r\ninclude:a.test\n-all", '"v=spf1 mx include:a.test -all"'],
    ["v=spf1\u00a0include:m\nail.test -\nall", '"v=spf1 include:mail.test -all"'],
    ["p=MIGf\na/0G", '"p=MIGfa/0G"'],
    ['"v=spf1 a \nmx"', '"v=spf1 a mx"'],
    ["p=MIGf\r\nMA0G\nCSqG", '"p=MIGfMA0GCSqG"'],
    ['( "a;" ; first\n  "b" ) ; "last"', '"a;" "b"'],
    [key, `"${key.slice(45)}" "${key.slice(255)}"`],
    [`"${key}"`, `"${key.slice(45)}" "${key.slice(255)}"`],
  ] as const;
  for (const [typed, quoted] of cases) {
    assert.equal(quotedText(typed, true), quoted);
    assert.equal(quotedText(plainText(quoted, true), true), quoted);
  }
  assert.equal(plainText(cases.at(-1)![1], true), key);
  for (const odd of ['""', '" a"', '"\\255"', '"a\\010b"']) assert.equal(plainText(odd, true), odd);
  assert.equal(typeof quotedText('"open', true), "object");
});

test("the form fields of a record convert back to the same data", () => {
  const records = {
    CAA: '128 iodef "mailto:a@example.org"',
    HTTPS: "1 . alpn=h2,h3 port=8443",
    MX: "0 .",
    SOA: "ns1.example.org. a\\.b.example.org. 7 7200 1800 1209600 300",
    SRV: "1 2 5060 sip.example.net.",
    TLSA: "3 1 1 AB",
    ALIAS: "\\# 1 ff",
  };
  for (const [type, data] of Object.entries(records)) {
    const set = { name: ZONE, type, ttl: 5400, data: [data] };
    const draft = rrsetToDraft(set, ZONE);
    const values = draft.values.map(({ kept: _, ...typed }) => typed);
    assert.deepEqual(readDraft({ ...draft, values }, ZONE).wanted, set);
  }
});

test("two changes of a set are combined", () => {
  const set = (ttl: number, data: string) => ({ name: ZONE, type: "TXT", ttl, data: [...data] });
  assert.deepEqual(mergeRrsetChanges(set(1, "abc"), set(1, "bcm"), set(2, "abt")), set(2, "btm"));
  assert.equal(mergeRrsetChanges(set(1, "a"), set(3, "a"), set(2, "a")).ttl, 3);
});
