// SPDX-License-Identifier: Apache-2.0
/** The examples of rights, as the manual has them. */
import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { parse } from "yaml";
import { typeNumber } from "../../../../src/dns/protocol/iana.ts";
import { nameFromText } from "../../../../src/dns/protocol/names.ts";
import { evaluateZoneRights } from "../../../../src/steering/resource/rights.ts";
import { rightsField } from "../../../../src/steering/resource/schema/schema-rights.ts";
import type { Rights } from "../../../../src/steering/resource/types.ts";
import { quoteBlock, quoteLine } from "../../../machine/manual.ts";

const DOCS = join(import.meta.dirname, "../../../../docs");

const open = (written: unknown, zone: string) =>
  evaluateZoneRights(rightsField("").parse(written) as Rights, nameFromText(zone)!);

/** Those of `records`, such as `www A`, that the rights allow. Each name has an A record now. */
function listAllowed(written: unknown, records: readonly string[], zone = "example.org") {
  return records.filter((record) => {
    const [name, type] = record.split(" ");
    const target = { owner: nameFromText(`${name}.${zone}`)!, type: typeNumber(type!) };
    return open(written, zone).firstDenied([target], () => [typeNumber("A")]) === null;
  });
}

const example = parse(quoteBlock("api.md", "rights:"));

test("the ACME token writes only its challenges", () => {
  const { rights } = example.node.apiAccess.tokens.acme;
  const allowed = ["_acme-challenge TXT", "_acme-challenge.a.b TXT"];
  const denied = ["www TXT", "_acme-challenge CNAME", "a._acme-challenge TXT"];
  assert.deepEqual(listAllowed(rights, [...allowed, ...denied]), allowed);
  assert.deepEqual(listAllowed(rights, allowed, "example.net"), []);
});

test("the key of the shop can neither change pay.shop nor answer a challenge that covers it", () => {
  const allowed = ["shop A", "www.shop A", "_acme-challenge.www.shop TXT"];
  const denied = ["www A", "pay.shop A", "_acme-challenge.pay.shop TXT", "*.pay.shop TXT"];
  const indirect = ["_acme-challenge.shop TXT", "*.shop TXT", "shop NS", "shop DNAME"];
  assert.deepEqual(
    listAllowed(example.keys.shop.rights, [...allowed, ...denied, ...indirect]),
    allowed,
  );
});

test("the patterns match what their table says", () => {
  const records = ["dyn A", "a.dyn A", "b.a.dyn A", "*.dyn A", "www A"];
  const matched = (pattern: string) =>
    listAllowed([{ zones: ["example.org"], names: [quoteLine("api.md", pattern)] }], records);
  assert.deepEqual(matched("*.dyn"), ["a.dyn A", "*.dyn A"]);
  assert.deepEqual(matched("**.dyn"), records.slice(0, 4));
  assert.deepEqual(matched("*.**.dyn"), records.slice(1, 4));
  assert.deepEqual(matched("\\*.dyn"), ["*.dyn A"]);
});

test("the group of the shop and the token for deployments have one zone each", () => {
  const { groups } = parse(quoteBlock("sign-in.md", "rights:")).node.apiAccess.oidc;
  const [, zone] = /--zones (\S+)/.exec(quoteLine("api.md", "azimuth token add deploy"))!;
  const zones = ["example.org", "shop.example.org", "a.shop.example.org"];
  const listWritable = (rights: unknown) =>
    zones.filter((one) => listAllowed(rights, ["www A"], one).length > 0);
  assert.deepEqual(listWritable(groups["shop-team"].rights), ["shop.example.org"]);
  assert.deepEqual(listWritable([{ zones: [zone] }]), ["example.org"]);
  assert.equal(open(groups["shop-team"].rights, "example.org").mayRead, false);
});

test("the last rule for Knot forbids the deletion of a whole name", () => {
  const addresses = { zones: ["example.org"], types: ["A"] };
  const last = parse(quoteLine("reference/api-details.md", "{ zones:"));
  assert.deepEqual(listAllowed([addresses], ["www ANY", "www A"]), ["www ANY", "www A"]);
  assert.deepEqual(listAllowed([addresses, last], ["www ANY", "www A"]), ["www A"]);
});

test("no other page has an example of rights", () => {
  const pages = globSync("**/*.md", { cwd: DOCS }).filter(
    (page) =>
      !page.includes("gen/") && /\brights:( \[|\n)/.test(readFileSync(join(DOCS, page), "utf8")),
  );
  assert.deepEqual(pages.sort(), ["api.md", "sign-in.md"]);
});
