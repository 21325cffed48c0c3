// SPDX-License-Identifier: Apache-2.0
/** Names that are pointed elsewhere: the review names the families that a resolver loses, and no others. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import fc from "fast-check";
import { stringify } from "yaml";
import { SHARED_DENIAL } from "../../../src/base/common/scope-text.ts";
import { createCluster, isWhole } from "../../support/cluster.ts";
import { createSite, startTestDaemon, zoneText } from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import { requesterOf, tokensOf } from "../../support/limited.ts";
import { longTest } from "../../support/long.ts";
import { dynamicContent, poolOf, replace } from "../../support/migration/powerdns-client.ts";
import { runVerb } from "../../support/verbs.ts";

/** Its zone sorts first, so a warning about many names still lists it. */
const NAME = "www.own.example.";
const FOUR = { A: "192.0.2.1" };
const BOTH = { ...FOUR, AAAA: "2001:db8::1" };
/** Records, or the name of a policy. */
const DIRECT = [FOUR, BOTH, { AAAA: BOTH.AAAA }, "four", "both"];
const LABELS = ["t", "T", "chain", "p.q.w", "empty.w", "x.empty.w", "t.moved", "none"];
const POINTERS = ["own", "pub"].flatMap((zone) =>
  LABELS.map((label) => ({ CNAME: `${label}.${zone}.example.` })),
);
const direct = fc.constantFrom(...DIRECT);
const targets = fc.record({ t: direct, "*.w": direct });
const answer = fc.oneof(direct, { arbitrary: fc.constantFrom(...POINTERS), weight: 3 });
const isSame = (a, b) => JSON.stringify(a) === JSON.stringify(b);

/** In each of them `www` has another answer, and so may its targets. */
const worlds = (numRuns: number) =>
  fc
    .sample(fc.record({ www: answer, own: targets, pub: targets }), { seed: 44, numRuns })
    .filter(({ www }, i, all) => !isSame(www, all[i - 1]?.www) && !isRecased(www, all[i - 1]?.www));
const isRecased = (a, b) => a.CNAME && a.CNAME.toLowerCase() === b?.CNAME?.toLowerCase();

let serial = 0;

/** Returns the configuration. */
function writeZones(site, { www, own, pub }) {
  serial += 1;
  const zoneOf = (file: string, other: string, names: object) => {
    const { steered = [], plain = [] } = Object.groupBy(Object.entries(names), ([, one]) =>
      typeof one === "string" ? "steered" : "plain",
    );
    const lines = plain.flatMap(([label, sets]) =>
      Object.entries(sets).map((set) => `${label} ${set.join(" ")}`),
    );
    const fixed = [`chain CNAME t.${other}`, `moved DNAME ${other}`, "deep.empty.w TXT x"];
    site.write(file, zoneText(file === "own" ? serial : 1, ...fixed, ...lines));
    return { file, steer: Object.fromEntries(steered) };
  };
  const v4 = { pop: "fra", v4: "198.51.100.1" };
  return {
    pops: { fra: { latitude: 50, longitude: 8 } },
    maps: { world: { default: "EU" } },
    pools: {
      four: { endpoints: { f1: v4 } },
      both: { endpoints: { f1: { ...v4, v6: "2001:db8::51" } } },
    },
    policies: {
      four: { pool: "four" },
      both: { pool: "both" },
      split: { pool: "both", match: { AS: "four" } },
    },
    zones: {
      "own.example": zoneOf("own", "pub.example.", { ...own, www }),
      "pub.example": zoneOf("pub", "own.example.", { ...pub, split: "split" }),
    },
  };
}

async function resolves(at, name: string, type: string): Promise<boolean> {
  const last = (await ask(at, name, type)).at(-1);
  return last?.endsWith(".") ? resolves(at, last, type) : last !== undefined;
}

/** Returns whether a family was lost. */
async function compare(at, drawn: unknown, change: () => Promise<string>): Promise<boolean> {
  const families = () => Promise.all(["A", "AAAA"].map((type) => resolves(at, NAME, type)));
  const [had, text, has] = [await families(), await change(), await families()];
  const own = text.split("\n").filter((line) => line.includes(NAME));
  const about = JSON.stringify({ drawn, had, has, text });
  const isDangling = own.some((line) => line.includes("the new target does not exist"));
  if (isDangling) assert.deepEqual(has, [false, false], about);
  for (const [i, harm] of isDangling ? [] : ["no IPv4", "no IPv6"].entries()) {
    assert.equal(
      own.some((line) => line.includes(harm)),
      had[i] && !has[i],
      about,
    );
  }
  return had.some((one, i) => one && !has[i]);
}

async function run(site, words: string): Promise<string> {
  const { code, out, err } = await runVerb(site, ...words.split(" "));
  assert.equal(code, 0, out + err);
  return out + err;
}

const FIRST = { www: BOTH, own: { t: "four", "*.w": BOTH }, pub: { t: "both", "*.w": "four" } };

test("the review of edited files lists exactly the address families that are lost", async (t) => {
  const site = createSite(t, {});
  const write = (world) => site.configure({ node: { watch: false }, ...writeZones(site, world) });
  write(FIRST);
  const server = await startTestDaemon(site);
  for (const world of worlds(150)) {
    await compare(server.v4, world, () => {
      write(world);
      return run(site, "reload");
    });
  }

  await t.test(
    "a loss is reported when the old target's zone is removed in the same reload",
    async () => {
      write({ ...FIRST, www: { CNAME: "t.pub.example." } });
      await run(site, "reload");
      const all = writeZones(site, { ...FIRST, www: FOUR });
      delete all.zones["pub.example"];
      site.configure({ node: { watch: false }, ...all });
      assert.ok(await compare(server.v4, "removed", () => run(site, "reload")));
    },
  );

  await t.test("a merge with the API loads no later edit", async () => {
    await run(site, "record set own.example api TXT x");
    write(FIRST);
    await server.api("/api/v1/reload", "POST");
    write({ ...FIRST, www: "both" });
    await pause(1000);
    assert.deepEqual(await ask(server.v4, NAME), [BOTH.A]);
  });
});

longTest("the review of a revision lists exactly the address families that are lost", async (t) => {
  const site = createSite(t, {});
  const cluster = await createCluster({ folder: site.path("servers"), names: ["ns1"] });
  site.atEnd(cluster.endAll);
  cluster.start("ns1");
  await cluster.until("ns1", isWhole);
  const apply = (world) => {
    site.replace("azimuth.yaml", stringify(writeZones(site, world)));
    return run(site, `apply azimuth.yaml --yes -c ${cluster.config("ns1")}`);
  };
  await apply(FIRST);
  const at = { host: "127.0.0.1", port: cluster.port("ns1") };
  for (const world of worlds(30)) await compare(at, world, () => apply(world));
});

test("with requireForce, the API reviews changes of targets", async (t) => {
  const site = createSite(t, {});
  const apiAccess = { tokens: tokensOf({ own: [{ zones: ["own.example"] }] }) };
  site.configure({
    node: { watch: false, requireForce: true, apiAccess },
    ...writeZones(site, FIRST),
  });
  const server = await startTestDaemon(site);
  const path = "/api/v1/zones/own.example/records";
  const bodyOf = (sets) => ({
    changes: ["A", "AAAA", "CNAME"].map((type) => ({
      name: NAME,
      type,
      ttl: 60,
      data: [sets[type] ?? []].flat(),
    })),
  });

  await t.test("only a caller that may read the target learns of its policy", async () => {
    const [dry, body] = [`${path}?dryRun=true`, bodyOf({ CNAME: "split.pub.example." })];
    const replies = [
      await server.api(dry, "POST", body),
      await requesterOf(server, "own")("POST", dry, body),
    ];
    const advice = `${SHARED_DENIAL}. To avoid that, add another pool to the \`match\` rule of these clients`;
    assert.deepEqual(
      replies.map((reply) => reply.body.warnings),
      [[`${NAME}: the clients of AS get no IPv6 address. ${advice}`], undefined],
    );
    for (const other of ["resources", "changes/latest/undo"])
      assert.equal((await requesterOf(server, "own")("POST", `/api/v1/${other}`, {})).status, 403);
  });

  await t.test("a LUA record takes the place of a wildcard, and gives it back", async () => {
    const name = "new.w.own.example.";
    const content = dynamicContent("A", { all: poolOf("192.0.2.7") }, [{ pool: "all" }]);
    const rrsets = [replace(name, "LUA", content)];
    const reply = await server.api("/api/v1/servers/localhost/zones/own.example.", "PATCH", {
      rrsets,
    });
    assert.equal(reply.status, 204, reply.text);
    assert.match(await run(site, "audit --json"), /new.w.own.example.: all clients get no IPv6/);
    await server.api("/api/v1/servers/localhost/zones/own.example.", "PATCH", {
      rrsets: [{ name, type: "LUA", changetype: "DELETE" }],
    });
    assert.deepEqual(await ask(server.v4, name), [BOTH.A]);
    assert.doesNotMatch(
      await run(site, "audit --json"),
      /new.w.own.example.: all clients get no IPv4/,
    );
  });

  await t.test("steering below a name that no wildcard answers needs no force", async () => {
    for (const name of ["img.empty.w", "img.new"])
      assert.doesNotMatch(await run(site, `steer add ${name}.own.example policy=both`), /warning/);
  });

  await t.test("the API refuses exactly the changes that lose addresses", async () => {
    for (const { www } of worlds(150)) {
      if (typeof www === "string") {
        const words = `steer add ${NAME} policy=${www} --replace --force`;
        await compare(server.v4, words, () => run(site, words));
        await compare(server.v4, "undo", () => run(site, "undo --yes --force"));
        continue;
      }
      let isRefused = false;
      const isLoss = await compare(server.v4, www, async () => {
        let reply = await server.api(path, "POST", bodyOf(www));
        isRefused = reply.status === 422;
        if (isRefused) reply = await server.api(`${path}?force=true`, "POST", bodyOf(www));
        assert.equal(reply.status, 200, reply.text);
        return (reply.body.warnings ?? []).join("\n");
      });
      assert.equal(isRefused, isLoss || www.CNAME === "none.own.example.", JSON.stringify(www));
    }
  });
});
