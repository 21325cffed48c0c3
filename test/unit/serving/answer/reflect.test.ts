// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { ipv6Text } from "../../../../src/base/common/address.ts";
import { composeQuery } from "../../../../src/dns/protocol/compose.ts";
import type { ResourceRecord } from "../../../../src/dns/protocol/message.ts";
import { rdataToText } from "../../../../src/dns/protocol/rdata.ts";
import { recordToText } from "../../../../src/dns/protocol/text.ts";
import { explain } from "../../../../src/serving/answer/explain.ts";
import { signWorld } from "../../../support/dnssec/signed-world.ts";
import { FAR_NAME, IDLE_NAMES, REFLECT_ZONE, readScope } from "../../../support/kernel/reflect.ts";
import { createWorld, replyOf } from "../../../support/world.ts";

const zones = { "t.": REFLECT_ZONE };
const world = createWorld({ zones });
const [V4, V6] = ["198.51.100.53", "2001:db8::53"];

function ask(name: string, type: string, client = V4, ecs?: string) {
  return replyOf(world, composeQuery({ name: `${name}.t.`, type, ...(ecs && { ecs }) }), {
    client,
  });
}

const listData = (records: readonly ResourceRecord[]): string[] =>
  records.map(({ type, rdata }) => rdataToText(type, rdata)).sort();

const listAddresses = (name: string, client: string, ecs?: string): string =>
  ["A", "AAAA"].flatMap((type) => listData(ask(name, type, client, ecs).answers)).join(" ");

test("each mode shows its addresses, each in its family", () => {
  const rows = [
    // Resolver and subnet; then the answers of client, resolver, subnet and both.
    [V4, undefined, V4, V4, "0.0.0.0", V4],
    [V6, undefined, V6, V6, "0.0.0.0", V6],
    [V4, "0.0.0.0/0", V4, V4, "0.0.0.0", V4],
    [V4, "203.0.113.0/24", "203.0.113.0", V4, "203.0.113.0", `${V4} 203.0.113.0`],
    [V4, "2001:db8:7::/48", "2001:db8:7::", V4, "2001:db8:7::", `${V4} 2001:db8:7::`],
    [V6, "203.0.113.0/24", "203.0.113.0", V6, "203.0.113.0", `203.0.113.0 ${V6}`],
    [V4, `${V4}/32`, V4, V4, V4, V4],
  ] as const;
  for (const [client, ecs, ...expected] of rows) {
    const modes = ["client", "resolver", "subnet", "both"];
    const answers = modes.map((mode) => listAddresses(mode, client, ecs));
    assert.deepEqual(answers, expected, `${client} for ${ecs}`);
  }
});

test("an answer is authoritative, and has the name of the question and the TTL of the record", () => {
  const { aa, answers, authorities } = ask("x.y.any", "A");
  const [record] = answers.map((answer) => recordToText(answer).split(/\s+/).join(" "));
  assert.deepEqual([aa, record, authorities], [true, `x.y.any.t. 10 IN A ${V4}`, []]);
});

test("scope-is-source: answers and denials are scoped to exactly the client subnet", () => {
  assert.equal(readScope(ask("client", "A", V4, "203.0.112.0/21")), 21);
  assert.equal(readScope(ask("client", "A", V4, "0.0.0.0/0")), 0);

  const denial = ask("client", "A", V4, "2001:db8:7::/56");
  const ttls = denial.authorities.map(({ ttl }) => ttl);
  assert.deepEqual([denial.rcode, denial.answers, ttls, readScope(denial)], [0, [], [10], 56]);
});

test("TXT shows both families, IPv6 as RFC 5952 writes it", () => {
  const both = ask("text", "TXT", "100.0.9.255", "2001:db8::/32");
  assert.deepEqual(listData(both.answers), ['"100.0.9.255"', '"2001:db8::"']);

  // Each bit says whether a group is zero.
  for (let zeros = 0; zeros < 256; zeros += 1) {
    const groups = [0xffff, 0x1, 0xabc, 0x10, 0x1000, 0xf, 0x100, 0xfedc];
    const octets = groups.flatMap((group, i) => ((zeros >> i) & 1 ? [0, 0] : [group >> 8, group]));
    const client = ipv6Text(Uint8Array.from(octets));
    assert.deepEqual(listData(ask("text", "TXT", client).answers), [`"${client}"`]);
  }
});

test("a CNAME leads to the name, but not in one answer for a client subnet", () => {
  assert.deepEqual(listData(ask("alias", "A").answers), [V4, "client.t."]);

  const link = ask("alias", "A", V4, "203.0.113.0/24");
  assert.deepEqual([listData(link.answers), link.authorities], [["client.t."], []]);
  assert.equal(readScope(link), 0);
});

test("an answer that does not fit is truncated", () => {
  const { tc, answers } = ask(FAR_NAME, "TXT", "2001:1db8:1111:2222:3333:4444:5555:6666");
  assert.deepEqual([tc, answers], [true, []]);
  assert.equal(ask(FAR_NAME, "A").answers.length, 2);
});

test("records of the name go first, and other types are denied as usual", () => {
  assert.equal(listAddresses("mixed", V4), `${V4} 2001:db8::1`);
  assert.deepEqual(listData(ask("mixed", "MX").answers), ["10 mail.example.net."]);
  assert.deepEqual(listData(ask("client", "REFLECT").answers), ["client"]);

  for (const [name, type] of [
    ["client", "TXT"],
    ["text", "A"],
    ["client", "MX"],
  ] as const) {
    const denial = ask(name, type, V4, "203.0.113.0/24");
    assert.deepEqual([denial.answers, denial.authorities[0]!.ttl, readScope(denial)], [[], 300, 0]);
  }
});

test("several records, or other data under the same type number, reflect nothing", () => {
  for (const name of IDLE_NAMES) assert.equal(listAddresses(name, V4), "", name);
});

test("a policy that steers the same type number is not read as a REFLECT record", () => {
  const records = [{ type: "REFLECT", data: ["client"] }];
  const steered = createWorld({
    zones,
    pools: [{ id: "odd", endpoints: [{ id: "a", records }] }],
    policies: [{ id: "odd" }],
    names: [{ zone: "t.", owner: "odd.t.", types: ["REFLECT"], policy: "odd" }],
  });
  assert.deepEqual(replyOf(steered, composeQuery({ name: "odd.t.", type: "A" })).answers, []);
});

test("signed-is-silent: a signed zone denies the address, with a proof", () => {
  const signed = signWorld(createWorld({ zones }), { "t.": { denial: "nsec" } });
  const query = { name: "client.t.", type: "A" };
  assert.deepEqual(replyOf(signed, composeQuery(query)).answers, []);

  const denial = replyOf(signed, composeQuery({ ...query, edns: { dnssecOk: true } }));
  const proof = denial.authorities.map(recordToText).join("\n");
  assert.deepEqual([denial.rcode, denial.answers], [0, []]);
  assert.match(proof, /^client\.t\.\s.*\sNSEC\s\S+ RRSIG NSEC REFLECT$/m);
});

test("an explanation shows whether the REFLECT record decided the answer", () => {
  const isReflected = (name: string, type: string): boolean =>
    explain(world.kernel, composeQuery({ name, type }), Uint8Array.of(192, 0, 2, 1), "udp")
      .reflected;
  assert.deepEqual([isReflected("client.t.", "A"), isReflected("alias.t.", "AAAA")], [true, true]);
  assert.deepEqual(
    [isReflected("u.", "A"), isReflected("client.t.", "REFLECT"), isReflected("ns1.t.", "A")],
    [false, false, false],
  );
});
