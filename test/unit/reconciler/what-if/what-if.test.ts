// SPDX-License-Identifier: Apache-2.0

import assert from "node:assert/strict";
import { test } from "node:test";
import { explainConfig } from "../../../../src/reconciler/offline/explain-config.ts";
import { formatWhatIfReport } from "../../../../src/reconciler/what-if/text.ts";
import type { WhatIfRequest } from "../../../../src/reconciler/what-if/what-if.ts";
import { whatIf } from "../../../../src/reconciler/what-if/what-if.ts";
import { zoneText } from "../../../support/daemon.ts";
import { longTest } from "../../../support/long.ts";
import { TRIAL_CONFIG, trialFolder } from "../../../support/steering/trial.ts";

const near = (a: number, b: number): boolean => Math.abs(a - b) < 0.02;

function comparer(t: Parameters<typeof trialFolder>[0]) {
  const { write } = trialFolder(t);
  const before = write("azimuth.yaml", TRIAL_CONFIG);
  return async (change: (text: string) => string, request: Partial<WhatIfRequest> = {}) => {
    const after = write("new.yaml", change(TRIAL_CONFIG));
    const report = await whatIf({
      before,
      after,
      queries: null,
      load: null,
      down: [],
      atMs: null,
      ...request,
    });
    assert.ok(!("error" in report), JSON.stringify(report));
    return report;
  };
}

test("the same configuration moves no client; names of one policy are one case", async (t) => {
  const report = await comparer(t)((text) => text);
  assert.deepEqual(
    report.cases.map(({ names, moved }) => [names, moved]),
    [[["api.example.org.", "www.example.org."], 0]],
  );
});

test("what-if reports shares by POP, clients that move, and newly steered names", async (t) => {
  const compare = comparer(t);
  const report = await compare((text) =>
    text.replace("      iad1:", "      #iad1:").replace("api: nearest", "new: nearest"),
  );
  assert.deepEqual([report.gone, report.added], [["api.example.org."], ["new.example.org."]]);
  const [one] = report.cases;
  const iad = one!.pops.find(({ pop }) => pop === "iad")!;
  assert.ok(iad.before > 0.3 && iad.after === 0);
  assert.ok(near(one!.moved, iad.before));
  assert.deepEqual(
    one!.moves.map(({ from, to, regions }) => [from, to, regions]),
    [["iad", "lhr", ["NA/US"]]],
  );
});

test("a private zone has only its listed clients, and those that it locks out move", async (t) => {
  const { write } = trialFolder(t);
  const listing = (list: string) => TRIAL_CONFIG.replace("steer:", `allowQuery: [${list}], steer:`);
  const compare = async (before: string, after: string, queries: string | null = null) => {
    const files = { before: write("old.yaml", before), after: write("new.yaml", after) };
    const report = await whatIf({ ...files, queries, load: null, down: [], atMs: null });
    assert.ok(!("error" in report), JSON.stringify(report));
    const moves = report.cases.flatMap((one) => one.moves);
    return [
      ...moves.map(({ part, from, to }) => `${part.toFixed(2)} ${from} > ${to}`),
      ...(report.warnings ?? []),
    ];
  };
  const [us, both] = [listing("44.1.0.0/24"), listing("44.1.0.0/24, 10.0.0.0/24")];
  const withoutIad = (text: string) => text.replace("      iad1:", "      #iad1:");
  assert.deepEqual(await compare(us, withoutIad(us)), ["1.00 iad > lhr"]);
  assert.deepEqual(await compare(us, both), ["0.50 refused > fra"]);

  const queries = write("clients.txt", "44.1.0.1\n44.2.0.1\n");
  assert.deepEqual(await compare(TRIAL_CONFIG, us, queries), [
    "0.50 iad > refused",
    "example.org.: the zone becomes private, so clients that it does not list are refused",
  ]);
  // An unlisted client of a capture is a user behind a listed resolver.
  assert.deepEqual(await compare(us, withoutIad(us), queries), ["1.00 iad > lhr"]);
});

test("clients move if they lose an address or get another one, in any type", async (t) => {
  const { write } = trialFolder(t);
  const both = TRIAL_CONFIG.replace(/v4: [\d.]+\.(\d)/g, '$&, v6: "2001:db8::$1"');
  const queries = write("clients.txt", "3 2600::1\n1 2a00::1\n");
  const moves = async (before: string, after: string) => {
    const files = { before: write("old.yaml", before), after: write("new.yaml", after) };
    const report = await whatIf({ ...files, queries, load: null, down: [], atMs: null });
    assert.ok(!("error" in report), JSON.stringify(report));
    const all = report.cases.flatMap((one) => one.moves);
    return all.map(({ part, from, to }) => `${part} ${from} > ${to}`);
  };
  const noAaaa = ["0.75 iad (AAAA) > nobody", "0.25 fra (AAAA) > nobody"];
  assert.deepEqual(await moves(both, TRIAL_CONFIG), noAaaa);
  assert.deepEqual(await moves(TRIAL_CONFIG, both), []);
  const onlyA = both.replace("www: nearest", "www: { policy: nearest, types: [A] }");
  assert.deepEqual(await moves(both, onlyA), noAaaa);
  assert.deepEqual(await moves(both, both.replace("192.0.2.1", "192.0.2.9")), [
    "0.25 192.0.2.1 > 192.0.2.9",
  ]);
  assert.deepEqual(await moves(both, both.replace("www: nearest, ", "")), [
    "0.75 iad (A) > nobody",
    "0.25 fra (A) > nobody",
  ]);
  // A record or an alias in its place keeps the clients that get the same address.
  const zone = (name: string, line: string): string => {
    write(name, zoneText(2, line));
    return TRIAL_CONFIG.replace("www: nearest, ", "").replace("example.org.zone", name);
  };
  const record = zone("record.zone", "www A 192.0.2.1");
  assert.deepEqual(await moves(TRIAL_CONFIG, record), ["0.75 iad (A) > 192.0.2.1"]);
  assert.deepEqual(await moves(record, TRIAL_CONFIG), ["0.75 192.0.2.1 (A) > iad"]);
  assert.deepEqual(await moves(TRIAL_CONFIG, zone("alias.zone", "www CNAME api")), []);
});

longTest(
  "what-if shows where resolvers go that are located by the server they query",
  async (t) => {
    const asked = (text: string) =>
      text
        .replace("node: {", "node: { location: lhr,")
        .replace("{ pool: web }", "{ pool: web, client: site }");
    const compare = comparer(t);
    const [one] = (await compare(asked)).cases;
    assert.deepEqual([one!.moved, one!.site], [0, [null, "lhr"]]);
    assert.equal((await compare((text) => text)).cases[0]!.site, undefined);
  },
);

longTest("both configurations are compared at another time on request", async (t) => {
  const compare = comparer(t);
  const evenings = (text: string): string =>
    text.replace("iad1: {", "iad1: { active: { weekly: 18:00-23:00, timeZone: America/New_York },");
  const movedAt = async (time: string): Promise<number> =>
    (await compare(evenings, { atMs: Date.parse(time) })).cases[0]!.moved;
  assert.equal(await movedAt("2026-12-21T23:00:00Z"), 0);
  assert.ok((await movedAt("2026-12-21T22:59:00Z")) > 0.3);
});

longTest(
  "a given load reveals full POPs, and an outage applies to both configurations",
  async (t) => {
    const report = await comparer(t)((text) => text.replaceAll("4000", "3000"), {
      load: 7000,
      down: ["iad"],
    });
    const { pops } = report.cases[0]!;
    assert.deepEqual(
      pops.map(({ pop }) => pop),
      ["fra", "lhr"],
    );
    for (const { filled } of pops)
      assert.ok(near(filled!, 7 / 6) || Math.abs(filled! - 7 / 6) < 0.05);
  },
);

test("endpoints with probes are up, so presets and load count", async (t) => {
  const { write } = trialFolder(t);
  const probed = TRIAL_CONFIG.replace("pools:", "probes: { tcp: { kind: tcp } }\npools:").replace(
    "load: agent\n",
    "load: agent\n    probes: [tcp]\n",
  );
  const before = write("probed.yaml", probed);
  const report = await comparer(t)(() => probed.replace("pool: web", "pool: web, preset: spread"), {
    before,
  });
  assert.ok(report.cases[0]!.moved > 0.1);
  const query = { name: "www.example.org", type: "A", subnet: "", transport: "udp" } as const;
  const told = await explainConfig(before, { ...query, client: "85.214.0.1" }, Date.now() + 1e9);
  assert.doesNotMatch(JSON.stringify(told), /error|no probe result/);
});

test("a list of clients is used instead of sampled networks", async (t) => {
  const { write } = trialFolder(t);
  const queries = write("clients.txt", "3 44.1.2.3\n1 85.214.0.1\n");
  const report = await comparer(t)((text) => text, { queries });
  assert.equal(report.clients, "list");
  assert.ok(report.cases[0]!.pops.some(({ pop, before }) => pop === "iad" && near(before, 0.75)));
});

test("errors are reported: an error in a file, an unknown POP", async (t) => {
  const { write } = trialFolder(t);
  const request = {
    before: write("azimuth.yaml", TRIAL_CONFIG),
    queries: null,
    load: null,
    down: [],
  };
  const broken = await whatIf({ ...request, after: write("new.yaml", "zones: [") });
  assert.ok("error" in broken && broken.faults!.length > 0);
  const unknown = await whatIf({ ...request, after: request.before, down: ["far"] });
  assert.match("error" in unknown ? unknown.error : "", /far/);
});

longTest(
  "load that is not reported is not shared, and a POP may be in one configuration alone",
  async (t) => {
    const compare = comparer(t);
    const load = 7000;
    const silent = await compare((text) => text.replace("    load: agent\n", ""), { load });
    const fullOf = (report: typeof silent): number[] =>
      report.cases[0]!.pops.map(({ filled }) => Math.round(10 * filled!));
    assert.notDeepEqual(fullOf(silent), fullOf(await compare((text) => text, { load })));
    const gone = await compare((text) => text.replace("      lhr1:", "      #lhr1:"), {
      down: ["web/lhr1"],
    });
    assert.equal(gone.cases[0]!.moved, 0);
  },
);

longTest(
  "many policies with the same plans have one table, and the load of one policy",
  async (t) => {
    const { write } = trialFolder(t);
    const ids = Array.from({ length: 20 }, (_, i) => `n${i}`);
    const many = TRIAL_CONFIG.replace(
      "  nearest: { pool: web }\n",
      ids.map((id) => `  ${id}: { pool: web }\n`).join(""),
    ).replace("www: nearest, api: nearest", ids.map((id) => `${id}: ${id}`).join(", "));
    const compare = (text: string) => {
      const after = write("new.yaml", text.replace("iad1:", "#"));
      return whatIf({
        before: write("old.yaml", text),
        after,
        queries: null,
        load: 1000,
        down: [],
        atMs: null,
      });
    };

    const [single, all] = [await compare(TRIAL_CONFIG), await compare(many)].map((report) =>
      formatWhatIfReport(report, false).split("\n"),
    );
    assert.deepEqual(all.slice(ids.length), single.slice(1));
  },
);
