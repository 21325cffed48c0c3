// SPDX-License-Identifier: Apache-2.0
/** Steered names in signed zones. `n.` proves absence by NSEC, `h.` by NSEC3 and has two keys. */
import assert from "node:assert/strict";
import { test } from "node:test";
import packet from "dns-packet";
import { SETTINGS_FLAG_EXTENDED_ERRORS } from "../../../../src/base/layout/gen/enums.ts";
import { composeQuery, type QueryOptions } from "../../../../src/dns/protocol/compose.ts";
import { typeText } from "../../../../src/dns/protocol/iana.ts";
import type { ResourceRecord } from "../../../../src/dns/protocol/message.ts";
import { rdataToText } from "../../../../src/dns/protocol/rdata.ts";
import { get16 } from "../../../../src/dns/protocol/sink.ts";
import { settingsOff, writeSettings } from "../../../../src/runtime/dataplane/settings.ts";
import { explain } from "../../../../src/serving/answer/explain.ts";
import { fixedKey, SIGNED_AT, signWorld } from "../../../support/dnssec/signed-world.ts";
import { validate } from "../../../support/dnssec/validate.ts";
import { stateOfWorld } from "../../../support/steering/random-steering.ts";
import { apexText } from "../../../support/table/tables.ts";
import { ask, askOctets, createWorld, type Facts, setFacts } from "../../../support/world.ts";

const TEXT = `${apexText()}ns1 60 A 192.0.2.53
mail 60 A 192.0.2.25
www 300 HTTPS 1 . ipv4hint=auto ipv6hint=auto
www 300 HTTPS 2 only ipv4hint=auto
www 300 HTTPS 3 mail ipv4hint=auto
*.w 300 HTTPS 1 . ipv6hint=auto
`;
const STEERED = [
  ["www", "A AAAA MX TXT", "web"],
  ["only", "A AAAA", "web"],
  ["*.w", "A AAAA", "web"],
  ["alias", "CNAME", "cdn"],
  ["*.alias", "CNAME", "cdn"],
  ["late", "A", "late"],
] as const;
const recordsOf = (id: string) => [
  { type: "MX", data: ["10 MAIL.n.", `20 ${id}.example.`] },
  { type: "TXT", data: [`"${id.repeat(130)}"`] },
];

const world = createWorld({
  ...{ zones: { "n.": TEXT, "h.": TEXT, "plain.": TEXT }, tableMiB: 1, planRows: 64 },
  pools: [
    {
      id: "web",
      endpoints: [
        { id: "a", v4: "203.0.113.1", v6: "2001:db8::a", records: recordsOf("a") },
        { id: "b", v4: "203.0.113.2", v6: "2001:db8::b", records: recordsOf("b") },
        { id: "c", v4: "203.0.113.1", records: recordsOf("c") },
      ],
    },
    { id: "cdn", endpoints: [{ id: "a", target: "X.w.h." }] },
    { id: "late", endpoints: ["1", "2"].map((id) => ({ id, v4: `203.0.113.1${id}` })) },
  ],
  policies: [
    { id: "web", picker: "all", allDown: "none" },
    { id: "cdn", allDown: "none" },
    { id: "late", ttlSecs: 900, ttlDegradedSecs: 900 },
  ],
  names: ["n.", "h.", "plain."].flatMap((zone) =>
    STEERED.map(([owner, types, policy]) => {
      return { zone, owner: `${owner}.${zone}`, types: types.split(" "), policy };
    }),
  ),
});
// `late` is signed for less than it answers with: one endpoint, and a lower TTL.
const { pools, policies } = stateOfWorld(world);
const lowTtl = { ttlSecs: 40, ttlDegradedSecs: 40 };
signWorld(
  world,
  { "n.": { denial: "nsec" }, "h.": { denial: "nsec3", keys: [fixedKey(1), fixedKey(2)] } },
  {
    pools: pools.map((one) =>
      one.id === "late" ? { ...one, endpoints: one.endpoints.slice(0, 1) } : one,
    ),
    policies: policies.map((one) => (one.id === "late" ? { ...one, ...lowTtl } : one)),
  },
);
writeSettings(world.memory.settings, { ...settingsOff, flags: SETTINGS_FLAG_EXTENDED_ERRORS });

const DO = { edns: { dnssecOk: true } };
const DOWN = { status: "down" } as const;
const NO_V6 = { status: "degraded", v4: "up", v6: "down" } as const;
const NO_V4 = { status: "degraded", v4: "down", v6: "up" } as const;
const V6_DOWN: Facts = { "web/a": NO_V6, "web/b": NO_V6 };
const ALL_DOWN: Facts = { "web/a": DOWN, "web/b": DOWN, "web/c": DOWN, "cdn/a": DOWN };

const decoded = (octets: Uint8Array) => packet.decode(Buffer.from(octets));
const keys = decoded(askOctets(world, composeQuery({ name: "h.", type: "DNSKEY" }))).answers.map(
  ({ data }: { data: unknown }) => data,
);

/** Type and TTL; of an RRSIG the type that it covers. */
const brief = ({ type, ttl, rdata }: ResourceRecord): string =>
  `${typeText(type)}${typeText(type) === "RRSIG" ? `(${typeText(get16(rdata, 0))})` : ""} ${ttl}`;
const dataOf = (records: readonly ResourceRecord[], name: string): string[] =>
  records
    .filter(({ type }) => typeText(type) === name)
    .map(({ type, rdata }) => rdataToText(type, rdata));

function asked(name: string, type: string, facts: Facts = {}, more: Partial<QueryOptions> = DO) {
  setFacts(world, facts);
  const { message, ...rest } = ask(world, composeQuery({ name, type, ...more }));
  return { ...message!, ...rest };
}

/** The same, of an answer that must validate. */
function secure(...question: Parameters<typeof asked>) {
  const reply = asked(...question);
  assert.equal(reply.tc, false);
  assert.equal(validate(decoded(reply.octets), keys, SIGNED_AT), null, question.slice(0, 2).join());
  return reply;
}

test("VA1: each variant has an RRSIG of each key, with the TTL of the plan", () => {
  assert.deepEqual(secure("WWW.n.", "A").answers.map(brief), ["A 30", "A 30", "RRSIG(A) 30"]);
  const { answers } = secure("www.h.", "AAAA", { "web/a": DOWN });
  assert.deepEqual(answers.map(brief), ["AAAA 10", "RRSIG(AAAA) 10", "RRSIG(AAAA) 10"]);
});

test("an address that two endpoints share is sent once, signed or not, also as a hint", () => {
  for (const zone of ["n.", "plain."]) {
    const { answers } = asked(`www.${zone}`, "A", {}, {});
    assert.deepEqual(answers.map(brief), ["A 30", "A 30"]);
    assert.deepEqual(dataOf(answers, "A").sort(), ["203.0.113.1", "203.0.113.2"]);
  }
  const [hinted] = dataOf(asked("www.plain.", "HTTPS").answers, "HTTPS");
  assert.match(hinted!, /ipv4hint=203.0.113.\d,203.0.113.\d ipv6hint/);
});

test("other types are signed in canonical form, and the addresses of their targets follow", () => {
  const { answers, additionals } = secure("www.n.", "MX");
  assert.equal(dataOf(answers, "MX").length, 4);
  assert.deepEqual(additionals.map(brief), ["A 60", "RRSIG(A) 60"]);
});

test("a steered CNAME leads into another zone, and each wildcard has the proof of its own zone", () => {
  const { answers, authorities } = secure("x.alias.n.", "AAAA");
  const types = (records: readonly ResourceRecord[]) => records.map(({ type }) => typeText(type));
  assert.deepEqual(types(answers), ["CNAME", "RRSIG", "AAAA", "AAAA", "RRSIG", "RRSIG"]);
  assert.deepEqual(types(authorities), ["NSEC", "RRSIG", "NSEC3", "RRSIG", "RRSIG"]);
  const tailored = secure("x.alias.n.", "A", {}, { ...DO, ecs: "192.0.2.0/24" });
  assert.deepEqual(types([...tailored.answers, ...tailored.authorities]), [
    ...["CNAME", "RRSIG", "NSEC", "RRSIG"],
  ]);
});

test("VA2: the TTL of a plan is lowered to the original TTL", () => {
  const { answers } = secure("late.n.", "A", { "late/2": DOWN });
  assert.deepEqual(answers.map(brief), ["A 40", "RRSIG(A) 40"]);
});

test("VA1: an RRset that was never signed is SERVFAIL for clients that set DO", () => {
  const { rcode, aa, answers, edns, counters } = asked("late.n.", "A", { "late/1": DOWN });
  assert.deepEqual([rcode, aa, answers], [2, false, []]);
  assert.deepEqual(edns?.options, [{ code: 15, data: Uint8Array.of(0, 10) }]);
  assert.deepEqual([counters.variantsMissing, counters.hit], [1, undefined]);
  assert.deepEqual(dataOf(asked("late.n.", "A", { "late/1": DOWN }, {}).answers, "A"), [
    "203.0.113.12",
  ]);
});

test("an RRset that fits only without its RRSIG is truncated, not shortened", () => {
  const small = (dnssecOk: boolean) =>
    asked("www.n.", "TXT", {}, { edns: { dnssecOk, payload: 512 } });
  assert.deepEqual([small(false).tc, small(false).answers.length], [false, 3]);
  assert.deepEqual([small(true).tc, small(true).answers.length], [true, 0]);
});

for (const [zone, proof] of [
  ["n.", "NSEC"],
  ["h.", "NSEC3"],
] as const) {
  test(`DE4: the ${proof} for a family that is down lacks that type alone, with the negative TTL`, () => {
    const { authorities } = secure(`only.${zone}`, "AAAA", V6_DOWN);
    assert.match(dataOf(authorities, proof).join(), /^\S+( \S+){0,4} A RRSIG( NSEC)?$/);
    assert.deepEqual([...new Set(authorities.map(({ ttl }) => ttl))], [5]);
    // The next answer has the record of the chain again.
    const next = secure(`only.${zone}`, "TXT", V6_DOWN).authorities;
    assert.match(dataOf(next, proof).join(), / A AAAA RRSIG/);
    assert.deepEqual([...new Set(next.map(({ ttl }) => ttl))], [120]);
  });

  test(`DE4: the ${proof} of a wildcard appears once, even if it also covers the name`, () => {
    const sizes = new Set<number>();
    for (const label of "abcdefghijklmnop!") {
      const { authorities } = secure(`${label}.w.${zone}`, "AAAA", V6_DOWN);
      sizes.add(dataOf(authorities, proof).length);
    }
    assert.ok(sizes.size > 1, "for some names one record has two roles");
  });

  test(`DE4: a steered CNAME without a target is denied by ${proof}`, () => {
    for (const name of ["alias", "x.alias"]) {
      for (const type of ["A", "CNAME"]) {
        assert.deepEqual(secure(`${name}.${zone}`, type, ALL_DOWN).answers, []);
      }
    }
  });
}

test("ANY with DO gets the first signed RRset that has records for the client", () => {
  const typesOf = (name: string, facts: Facts) => {
    const { answers, octets } = asked(name, "ANY", facts);
    const reply = decoded(octets);
    reply.questions[0].type = reply.answers[0]?.type ?? "AAAA";
    assert.equal(validate(reply, keys, SIGNED_AT), null);
    return [...new Set(answers.map(({ type }) => typeText(type)))].join();
  };
  assert.equal(typesOf("only.h.", {}), "A,RRSIG");
  assert.equal(typesOf("only.h.", { ...ALL_DOWN, "web/a": NO_V4 }), "AAAA,RRSIG");
  assert.equal(typesOf("www.h.", ALL_DOWN), "HTTPS,RRSIG");
  assert.equal(typesOf("only.n.", ALL_DOWN), "NSEC,RRSIG");
  assert.equal(typesOf("only.h.", ALL_DOWN), "");
  assert.deepEqual(asked("only.h.", "ANY", {}, {}).answers.map(brief), ["HINFO 3600"]);
});

test("a question for RRSIG gets the signatures of the client's variant, also without DO", () => {
  assert.deepEqual(
    asked("only.h.", "RRSIG", {}, {}).answers,
    asked("only.h.", "A").answers.slice(2),
  );
});

test("H4: signed hints are of one endpoint of the first steered target, with or without DO", () => {
  const hintsOf = (facts: Facts) => {
    const { answers } = secure("www.n.", "HTTPS", facts);
    assert.deepEqual(asked("www.n.", "HTTPS", facts, {}).answers, answers.slice(0, 3));
    assert.deepEqual(dataOf(answers, "HTTPS").slice(1), [
      "2 only.n.",
      "3 mail.n. ipv4hint=192.0.2.25",
    ]);
    return dataOf(answers, "HTTPS")[0];
  };
  const others = { "web/a": DOWN, "web/c": DOWN };
  assert.equal(hintsOf(others), "1 . ipv4hint=203.0.113.2 ipv6hint=2001:db8::b");
  assert.equal(hintsOf({ ...others, "web/b": NO_V4 }), "1 . ipv6hint=2001:db8::b");
  assert.equal(hintsOf({ ...others, "web/a": NO_V4, "web/b": NO_V6 }), "1 . ipv4hint=203.0.113.2");
  assert.equal(hintsOf(ALL_DOWN), "1 .");
  secure("x.w.h.", "HTTPS");
});

test("explain names the one endpoint of signed hints", () => {
  setFacts(world, {});
  const query = composeQuery({ name: "www.n.", type: "HTTPS" });
  const { hints } = explain(world.kernel, query, Uint8Array.of(192, 0, 2, 1), "udp");
  const picked = hints.map(({ steering }) => steering.candidates.filter((one) => one.picked));
  assert.deepEqual(
    picked.map((list) => list.map(({ endpoint }) => endpoint)),
    [["web/a"], ["web/a"]],
  );
});
