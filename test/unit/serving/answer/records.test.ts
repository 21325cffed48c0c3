// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { composeQuery } from "../../../../src/dns/protocol/compose.ts";
import { typeText } from "../../../../src/dns/protocol/iana.ts";
import type { ResourceRecord } from "../../../../src/dns/protocol/message.ts";
import { nameToText } from "../../../../src/dns/protocol/names.ts";
import { rdataToText } from "../../../../src/dns/protocol/rdata.ts";
import type { EndpointRecords } from "../../../../src/steering/resource/types.ts";
import { clientSubnetOf } from "../../../support/kernel/client-subnet.ts";
import { apexText } from "../../../support/table/tables.ts";
import { ask, createWorld, replyOf, setFacts } from "../../../support/world.ts";

const records = (rows: Record<string, string[]>): EndpointRecords[] =>
  Object.entries(rows).map(([type, data]) => ({ type, data }));
const LONG = `"${"x".repeat(255)}" "${"y".repeat(200)}"`;

const world = createWorld({
  zones: {
    "t.": `${apexText()}sip1 60 A 192.0.2.1\nsip2 60 A 192.0.2.2\nsip2 60 AAAA 2001:db8::2\nalias 60 CNAME geo\n`,
  },
  pops: [{ id: "fra" }, { id: "iad" }],
  pools: [
    {
      id: "sip",
      endpoints: [
        {
          ...{ id: "a", pop: "fra", v4: "203.0.113.1" },
          records: records({
            MX: ["10 shared.mail.", "5 a.mail."],
            TXT: [LONG],
            SRV: ["0 10 5060 sip1.t."],
            HTTPS: ['1 . alpn="h3,h2"'],
            TYPE65280: ["\\# 2 0102"],
          }),
        },
        {
          ...{ id: "b", pop: "iad" },
          records: records({
            MX: ["10 shared.mail.", "5 b.mail."],
            TXT: ['"pop=iad; \\195\\188"'],
            SRV: ["0 10 5060 SIP2.t."],
            HTTPS: ["0 sip2.t."],
            TYPE65280: ["\\# 0"],
          }),
        },
      ],
    },
    { id: "bare", endpoints: [{ id: "a", v4: "203.0.113.9" }] },
    { id: "cdn", endpoints: [{ id: "a", target: "cdn.example." }] },
  ],
  policies: [
    { id: "all", picker: "all", match: [{ location: "default", pools: ["sip"] }] },
    { id: "one", match: [{ location: "default", pools: ["sip"] }] },
    { id: "bare", allDown: "servfail" },
    { id: "cdn" },
  ],
  names: [
    { zone: "t.", owner: "all.t.", types: ["MX", "TXT", "SRV"], policy: "all" },
    {
      zone: "t.",
      owner: "geo.t.",
      types: ["MX", "SRV", "HTTPS", "TXT", "TYPE65280"],
      policy: "one",
    },
    { zone: "t.", owner: "*.wild.t.", types: ["SRV"], policy: "one" },
    { zone: "t.", owner: "bare.t.", types: ["TXT"], policy: "bare" },
    { zone: "t.", owner: "cname.t.", types: ["CNAME"], policy: "one" },
    { zone: "t.", owner: "cdn.t.", types: ["TXT"], policy: "cdn" },
  ],
});

const textOf = ({ owner, ttl, type, rdata }: ResourceRecord): string =>
  `${nameToText(owner)} ${ttl} ${typeText(type)} ${rdataToText(type, rdata)}`;

function askFor(name: string, type: string, random = 0, ecs?: string) {
  const edns = { udpSize: 1232 };
  const query = composeQuery({ name, type, edns, ...(ecs === undefined ? {} : { ecs }) });
  const reply = replyOf(world, query, { random, tcp: false });
  return {
    reply,
    answers: reply.answers.map(textOf).sort(),
    additionals: reply.additionals
      .filter(({ type }) => type !== 41)
      .map(textOf)
      .sort(),
  };
}

test("every type is answered with the records of the picked endpoint, by health", () => {
  setFacts(world, { "sip/b": { status: "down" } });
  assert.deepEqual(askFor("geo.t.", "TXT").answers, [`geo.t. 10 TXT ${LONG}`]);
  assert.deepEqual(askFor("geo.t.", "HTTPS").answers, ['geo.t. 10 HTTPS 1 . alpn="h3,h2"']);
  assert.deepEqual(askFor("geo.t.", "TYPE65280").answers, ["geo.t. 10 TYPE65280 \\# 2 0102"]);
  setFacts(world, { "sip/a": { status: "down" } });
  assert.deepEqual(askFor("geo.t.", "TXT").answers, ['geo.t. 10 TXT "pop=iad; \\195\\188"']);
  assert.deepEqual(askFor("geo.t.", "TYPE65280").answers, ["geo.t. 10 TYPE65280 \\# 0"]);
  assert.deepEqual(askFor("geo.t.", "A").answers, [], "other types have no data");
});

test("N1: a record that several endpoints share appears once", () => {
  setFacts(world, {});
  assert.deepEqual(askFor("all.t.", "MX").answers, [
    "all.t. 30 MX 10 shared.mail.",
    "all.t. 30 MX 5 a.mail.",
    "all.t. 30 MX 5 b.mail.",
  ]);
});

test("addresses of the targets follow, for names of any owner", () => {
  setFacts(world, { "sip/a": { status: "down" } });
  const srv = askFor("x.wild.t.", "SRV");
  assert.deepEqual(srv.answers, ["x.wild.t. 10 SRV 0 10 5060 sip2.t."]);
  assert.deepEqual(srv.additionals, ["sip2.t. 60 A 192.0.2.2", "sip2.t. 60 AAAA 2001:db8::2"]);
  assert.equal(askFor("geo.t.", "HTTPS").additionals.length, 2);
  assert.deepEqual(askFor("alias.t.", "SRV").answers, [
    "alias.t. 60 CNAME geo.t.",
    "geo.t. 10 SRV 0 10 5060 sip2.t.",
  ]);
});

test("clients get different records, and the scope gives the prefix length", () => {
  setFacts(world, {});
  const seen = new Set<string>();
  for (let n = 0; n < 40; n += 1) {
    const { reply, answers } = askFor("geo.t.", "SRV", 0, `198.51.${n}.0/24`);
    assert.equal(clientSubnetOf(reply)?.scope, 24);
    seen.add(answers.join());
  }
  assert.equal(seen.size, 2);
});

test("an answer that does not fit is truncated as a whole", () => {
  const { message } = ask(world, composeQuery({ name: "all.t.", type: "TXT" }));
  assert.deepEqual([message!.tc, message!.answers], [true, []]);
  const tcp = replyOf(world, composeQuery({ name: "all.t.", type: "TXT" }), { tcp: true });
  assert.equal(tcp.answers.length, 2);
});

test("an endpoint that has no such record, as in an inconsistent table, gives no data", () => {
  setFacts(world, {});
  for (const [name, type] of [
    ["bare.t.", "TXT"],
    ["cname.t.", "CNAME"],
    ["cname.t.", "A"],
    ["cdn.t.", "TXT"],
  ] as const) {
    const { reply } = askFor(name, type);
    assert.deepEqual([reply.rcode, reply.answers, reply.authorities.length], [0, [], 1], name);
  }
});
