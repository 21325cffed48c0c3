// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { commands } from "../../../../src/features/what-if/commands.ts";
import type { WhatIfReport } from "../../../../src/state/documents/databases.ts";
import { run } from "../../app/cli/fake.ts";

const report: WhatIfReport = {
  clients: "networks",
  skippedLines: 2,
  gone: [],
  added: ["new.example."],
  cases: [
    {
      names: ["a.example.", "b.example."],
      policies: ["www", "www"],
      moved: 0.1234,
      scopeBits: [16, 18.5],
      pops: [
        { pop: "fra", before: 1, after: 0.8766, filled: 1.2 },
        { pop: "lhr", before: 0, after: 0.1234, filled: null },
      ],
      moves: [{ from: "fra", to: "lhr", part: 0.1234, regions: ["EU/GB", "EU/IE"] }],
      moreMoves: 3,
    },
  ],
};
const here = { folder: "/here", exists: () => true };

test("what-if prints shares, moves and full POPs, and can refuse a large change", async () => {
  const asked: unknown[] = [];
  const whatIf = async (request: unknown) => {
    asked.push(request);
    return report;
  };
  const words = "what-if new.yaml --config old.yaml --load 500 --down fra,web/x1 --max-moved";
  const { code, out, err } = await run(`${words} 10`, { whatIf }, here);
  assert.equal(code, 1);
  assert.match(err, /12\.3 % of the clients would move; the limit is 10 %/);
  assert.match(out, /Skipped lines without an IP address: 2\.\nNewly steered: new\.example\.\n/);
  assert.match(
    out,
    /12\.3 % of the clients move\nThe average ECS scope of answers changes from \/16\.0 to \/18\.5/,
  );
  assert.match(out, /fra +100\.0 % +87\.7 % +120\.0 %\nlhr +0\.0 % +12\.3 %\n/);
  assert.match(out, /12\.3 % +fra +lhr +EU\/GB, EU\/IE\nand 3 more/);
  const { before, after, load, down } = asked[0] as Record<string, unknown>;
  assert.match(`${before} ${after}`, /old\.yaml \/here\/new\.yaml$/);
  assert.deepEqual([load, down], [500, ["fra", "web/x1"]]);
  assert.equal((await run(`${words} 12.5`, { whatIf }, here)).code, 0);
  assert.equal((await run(`${words} 101`, { whatIf }, here)).code, 2);
});

test("a change for resolvers that are located by the site is described in a sentence", async () => {
  const site = [null, "fra"] as const;
  const cases = report.cases.map((one) => ({ ...one, site }));
  const whatIf = async () => ({ ...report, cases });
  const { out } = await run("what-if new.yaml --config old.yaml", { whatIf }, here);
  assert.match(
    out,
    /that ask this server go to fra; before the change they went to the POP of their own address\.\n/,
  );
});

test("names whose clients do not move get one line each, after the others", async () => {
  const [moved] = report.cases;
  const pops = [{ pop: "fra", before: 1, after: 1, filled: null }];
  const none = { moved: 0, scopeBits: [16, 16], pops, moves: [], moreMoves: 0 } as const;
  const stay = (name: string) => ({ ...moved!, ...none, names: [name] });
  const cases = [stay("stays.example."), moved!, stay("too.example.")];
  const print = async (cases: WhatIfReport["cases"]) => {
    const whatIf = async () => ({ ...report, added: [], skippedLines: 0, cases });
    return (await run("what-if new.yaml --config old.yaml", { whatIf }, here)).out;
  };
  const lines = ["stays", "too"].map((name) => `${name}.example. (policy www): no client moves\n`);
  const out = await print(cases);
  assert.ok(out.startsWith("a.example., b.example. (policy www): 12.3 %"), out);
  assert.ok(out.endsWith(`and 3 more\n\n${lines.join("")}`), out);
  const full = { ...stay("full.example."), pops: [{ ...pops[0]!, filled: 0.5 }] };
  assert.match(await print([full, full]), /FULL\nfra .* 50\.0 %\n\nfull\.example\. .*\n$/);
});

test("test names the file beside the configuration, and exits with 1 if an expectation fails", async () => {
  const results = [
    { what: "a from fra", why: null },
    { what: "b from fra", why: "the answer has lhr" },
  ];
  const test = async (_: string, file: string) => ({ file, results });
  const { code, out } = await run("test azimuth.yaml", { test }, here);
  assert.equal(code, 1);
  assert.match(
    out,
    /^ok +a from fra\nFAILED +b from fra\n +the answer has lhr\n2 expectations, 1 failed\n$/,
  );
  const json = JSON.parse((await run("test azimuth.yaml --json", { test }, here)).out) as {
    file: string;
  };
  assert.match(json.file, /azimuth\.tests\.yaml$/);
  const refused = async () => ({ error: "no such file", faults: [] });
  assert.equal((await run("test azimuth.yaml", { test: refused }, here)).code, 1);
});

test("the commands that try a configuration have help texts, and never contact a server", async () => {
  for (const { name, options } of commands.verbs) {
    const { code, out } = await run(`${name} --help`);
    assert.equal(code, 0);
    for (const { flags } of options) assert.ok(out.includes(flags), `${name} ${flags}`);
    assert.equal(out.includes("--socket"), false);
  }
});
