// SPDX-License-Identifier: Apache-2.0
/** ALIAS records from the text of a zone to the answer, without a server. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { readChangedZone } from "../../../../src/reconciler/compile/unbuilt-zone.ts";
import { compileZone } from "../../../../src/reconciler/compile/zone.ts";
import { listAdvice } from "../../../../src/reconciler/jobs/advice.ts";
import { compileAll } from "../../../../src/reconciler/offline/compiled.ts";
import { createExplainer } from "../../../../src/reconciler/service-host/explainer.ts";
import { placeNowhere } from "../../../../src/steering/resource/place.ts";
import { createFolder } from "../../../support/control.ts";

const HEAD = "$TTL 300\n@ SOA ns h 1 7200 1800 1209600 300\n@ NS ns.example.\n";
const CONFIG = `
node: { state: state, limits: { tableMiB: 16 } }
pops: { fra: { latitude: 50, longitude: 8 } }
pools: { web: { endpoints: { a: { pop: fra, v4: 192.0.2.9, v6: "2001:db8::9", target: x.example } } } }
maps: { world: { default: EU } }
policies: { web: { pool: web, ttlSecs: 30 } }
zones:
  a.test:
    file: a.zone
    steer: { half: { policy: web, types: [A] }, named: { policy: web, types: [CNAME] } }
`;

function compile(t: TestContext, lines: readonly string[]) {
  const { folder, write } = createFolder(t);
  write("azimuth.yaml", CONFIG);
  write("a.zone", `${HEAD}${lines.join("\n")}\n`);
  return compileAll(`${folder}/azimuth.yaml`);
}

test("local targets are followed as a resolver would", (t) => {
  const many = Array.from({ length: 12 }, (_, i) => `many A 192.0.2.${100 + i}`);
  const { compiled, faults } = compile(t, [
    ...["host 100 A 192.0.2.1", "c 50 CNAME host", "*.w A 192.0.2.2", "d 20 DNAME a.test."],
    ...["half AAAA 2001:db8::1", "sub NS ns.example.", ...many, "@ ALIAS c", "zero 0 ANAME HOST"],
    ...["chain ALIAS @", "wild ALIAS x.y.w", "moved ALIAS host.d", "mixed ALIAS half"],
    ...["none ALIAS missing", "cut ALIAS x.sub", "ring ALIAS ring", "cname ALIAS named"],
    ...["all ALIAS many", "number TYPE65401 \\# 13 04686f73740161047465737400"],
  ]);
  const explainer = createExplainer(compiled!.memory, compiled!.core, 1232);
  const answer = (label: string, type = "A"): string => {
    const query = {
      name: `${label}a.test`,
      type,
      client: "",
      subnet: "",
      transport: "udp",
    } as const;
    const { replyText } = explainer.explain(query) as { replyText: string };
    const records = [...replyText.matchAll(/\s(\d+)\s+IN\s+A+\s+(\S+)/g)];
    return (
      records.map(([, ttl, data]) => `${ttl} ${data}`).join() ||
      /status: (\w+)/.exec(replyText)![1]!
    );
  };
  const wanted = {
    "": "50 192.0.2.1",
    "zero.": "0 192.0.2.1",
    "chain.": "50 192.0.2.1",
    "wild.": "300 192.0.2.2",
    "moved.": "20 192.0.2.1",
    "mixed.": "30 192.0.2.9",
    "number.": "100 192.0.2.1",
    "none.": "NOERROR",
    "cut.": "SERVFAIL",
    "ring.": "SERVFAIL",
    "cname.": "SERVFAIL",
  };
  assert.deepEqual(
    Object.fromEntries(Object.keys(wanted).map((one) => [one, answer(one)])),
    wanted,
  );
  assert.equal(answer("mixed.", "AAAA"), "300 2001:db8::1");
  assert.equal(answer("", "AAAA"), "NOERROR");
  assert.equal(answer("all.").split(",").length, 8);
  assert.deepEqual(
    faults.map(({ key }) => key),
    ["ZONE_ALIAS_NUMBER", "ZONE_ALIAS_TARGET", "ZONE_ALIAS_TARGET"],
  );
});

test("the hidden POP does not count as a second POP for failover", (t) => {
  const { compiled } = compile(t, ["host A 192.0.2.1", "@ ALIAS host"]);
  const { desired, maps } = compiled!.core;
  const pools = desired.pools.map((pool) => {
    return { ...pool, endpoints: pool.endpoints.map((one) => ({ ...one, target: null })) };
  });
  assert.deepEqual(listAdvice({ ...desired, pools }, maps, placeNowhere("")), []);
});

test("a record that does not fit is an error, unless it may be private data", () => {
  const check = (lines: string, more = {}): string => {
    const octets = new TextEncoder().encode(`${HEAD}${lines}\n`);
    const steered = [{ owner: "s.a.test.", types: ["AAAA"], policy: "web" }];
    const job = { apex: "a.test.", file: "zone", octets, steered, known: null, ...more };
    const { built, faults } = compileZone(job);
    return [built?.policies.length ?? "refused", ...faults.map(({ key }) => key)].join(" ");
  };
  const opaque = "@ TYPE65401 \\# 3 017800";
  for (const lines of [
    "@ A 192.0.2.1\n@ ALIAS x.",
    "s ANAME x.",
    "@ ALIAS x.\n@ ALIAS y.",
    "c NS x.\nb.c ALIAS x.",
  ]) {
    assert.match(check(lines), /^refused ZONE_ALIAS_UNFIT/, lines);
  }
  assert.match(check("c CNAME x.\nc ALIAS x."), /^refused/);
  assert.equal(check("@ ALIAS x."), "3");
  assert.equal(check(opaque, { strict: true }), "3 ZONE_ALIAS_NUMBER");
  for (const root of ["x TYPE65401 \\# 1 00", "x ALIAS ."]) {
    assert.equal(check(root), "1 ZONE_ALIAS_OPAQUE");
  }
  assert.equal(check(opaque, { isSecondary: true }), "1 ZONE_ALIAS_OPAQUE");
  assert.equal(check(`${opaque}\n@ A 192.0.2.1`, { strict: true }), "1 ZONE_ALIAS_OPAQUE");
  assert.equal(check("@ TYPE65401 \\# 2 c00c"), "1 ZONE_ALIAS_OPAQUE");
  const aliases = { "a.test.": { map: "world", regions: [] } };
  assert.equal(check("", { aliases }), "1 ZONE_ALIAS_MISSING");
});

test("a zone that is read for an export names the owners whose ALIAS is served as data", (t) => {
  const file = createFolder(t).write("a.zone", `${HEAD}followed ALIAS x.\nData ALIAS .\n`);
  const { opaqueOwners } = readChangedZone({ apex: "a.test.", file, steered: [] });
  assert.deepEqual(opaqueOwners, new Set(["data.a.test."]));
});
