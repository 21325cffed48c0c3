// SPDX-License-Identifier: Apache-2.0
/**
 * What servers promise when they agree, whether by their own log or by an etcd: one list of cases for
 * both. `run.test.ts` and `run-etcd.test.ts` have what only one of them does.
 */
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import type { ChangeResult, RolloutDocument } from "../../../../src/state/revision/documents.ts";
import { skipTls } from "../../../support/certificates.ts";
import { skipEtcd, startEtcd } from "../../../support/cluster/etcd.ts";
import { createRaftThreads, type RaftThreads } from "../../../support/cluster/raft-threads.ts";
import { until } from "../../../support/daemon.ts";

interface World {
  readonly threads: RaftThreads;
  /** After this nothing can be agreed on; ns1 still runs. */
  cut(): Promise<void>;
  mend(): Promise<void>;
}

const NAMES = ["ns1", "ns2", "ns3"];

const stores: Readonly<Record<string, { skip: string | false; open: typeof openLog }>> = {
  "the servers' own log": { skip: skipTls, open: openLog },
  etcd: { skip: skipTls || skipEtcd, open: openEtcd },
};

async function openLog(t: TestContext): Promise<World> {
  const threads = await createRaftThreads(t, 3);
  return {
    threads,
    async cut() {
      await threads.stop("ns2");
      await threads.stop("ns3");
    },
    async mend() {
      threads.start("ns2");
      threads.start("ns3");
    },
  };
}

async function openEtcd(t: TestContext): Promise<World> {
  const etcd = await startEtcd(t);
  const threads = await createRaftThreads(t, 3, 0, etcd.config);
  return { threads, cut: etcd.kill, mend: etcd.start };
}

/** Changes the configuration to this text and one zone file of several parts. */
function change(
  { ask }: RaftThreads,
  name: string,
  base: number,
  text: string,
): Promise<ChangeResult> {
  const contents = [text, `zone of ${text}`.repeat(30_000)].map((one) => Buffer.from(one));
  const [yaml, zone] = contents.map((one) => hash("sha256", one));
  const files = [["azimuth.yaml", yaml!] as const, ["zones/a", zone!] as const];
  return ask(name, { kind: "change", base, author: "ada", reason: text, files, contents });
}

const textOn = ({ folder }: RaftThreads, name: string, path = "azimuth.yaml"): string =>
  readFileSync(join(folder(name), "cluster/config", path), "utf8");

const untilOn = (threads: RaftThreads, name: string, text: string) =>
  until(`${name} has ${text}`, () => textOn(threads, name) === text);

/** Changes the configuration for some of the clients; each stage lasts a second. */
async function stage({ ask }: RaftThreads, base: number, text: string, stages: readonly number[]) {
  const octets = Buffer.from(text);
  const files = [["azimuth.yaml", hash("sha256", octets)] as const];
  const who = { author: "ada", reason: text, staged: { stages, stageSecs: 1 } };
  return ask("ns2", { kind: "change", base, ...who, files, contents: [octets] });
}

/** Reports staged revisions as loaded, as a control thread does; gives what each server has last. */
function loadStaged({ reports, tell }: RaftThreads, refusedBy = "", names = NAMES) {
  return names.map((name) => {
    const staged = reports.get(name)!.findLast((one) => one.kind === "staged")?.staged ?? null;
    if (staged !== null) {
      const inForce = name !== refusedBy;
      const reasons = inForce ? [] : ["no database"];
      const { revision, share } = staged;
      tell(name, { kind: "stage-loaded", revision, share, inForce, reasons, policies: [] });
    }
    return staged;
  });
}

const isWithdrawn = ({ revision, percent }: RolloutDocument, wanted: number): boolean =>
  revision === wanted && percent === 0;

const cases: Readonly<Record<string, (world: World) => Promise<void>>> = {
  async "a change is on the server that took it, and then on all"({ threads }) {
    assert.equal((await change(threads, "ns2", 0, "one")).kind, "accepted");
    assert.equal(textOn(threads, "ns2"), "one");
    const revisions = threads.reports.get("ns2")!.filter(({ kind }) => kind === "revision");
    assert.deepEqual(revisions, [{ kind: "revision", revision: 1 }]);
    for (const name of NAMES) {
      await untilOn(threads, name, "one");
      assert.equal(textOn(threads, name, "zones/a"), "zone of one".repeat(30_000));
    }
  },
  async "of two changes to the same revision one succeeds"({ threads }) {
    assert.deepEqual(await change(threads, "ns3", 0, "late"), { kind: "conflict", current: 1 });
    const both = await Promise.all([
      change(threads, "ns1", 1, "a"),
      change(threads, "ns3", 1, "b"),
    ]);
    assert.deepEqual(both.map(({ kind }) => kind).sort(), ["accepted", "conflict"]);
    const { revision, files } = await threads.ask("ns2", { kind: "files", revision: null });
    assert.deepEqual([revision?.number, revision?.author], [2, "ada"]);
    assert.deepEqual(
      files.map(([path]) => path),
      ["azimuth.yaml", "zones/a"],
    );
  },
  async "files of an earlier revision can be used again"({ threads }) {
    const { files } = await threads.ask("ns1", { kind: "files", revision: 1 });
    const who = { author: "bob", reason: "back" };
    const back = { kind: "change", base: 2, ...who, files, contents: [] } as const;
    assert.equal((await threads.ask("ns3", back)).kind, "accepted");
    for (const name of NAMES) await untilOn(threads, name, "one");
    const history = await threads.ask("ns1", { kind: "history" });
    assert.deepEqual(
      history.map(({ number, reason }) => `${number} ${reason}`).filter((_, i) => i !== 1),
      ["1 one", "3 back"],
    );
  },
  async "what is forced on one server is forced on all, until it is ended"({ threads }) {
    const untilForced = async (subjects: readonly string[]): Promise<void> => {
      for (const name of NAMES) {
        await until(`${name} hears of ${subjects}`, () => {
          const last = threads.reports.get(name)!.findLast((one) => one.kind === "forced");
          const found = (last?.list ?? []).map(({ subject }) => subject);
          return isDeepStrictEqual(found, subjects);
        });
      }
    };
    const force = (name: string, subject: string | null, state: { until: null } | null) =>
      threads.ask(name, { kind: "forced", subject, state });
    await Promise.all([force("ns1", "pop:fra", { until: null }), force("ns2", "x", null)]);
    await untilForced(["pop:fra"]);
    await force("ns3", null, null);
    await untilForced([]);

    // Of changes that were checked against the same list one counts.
    threads.tell("ns1", { kind: "loaded", revision: 3, inForce: true, reasons: [] });
    const { index: base } = await threads.ask("ns1", { kind: "forced-list" });
    const state = { until: null };
    const outcomes = await Promise.all(
      NAMES.map((name) => threads.ask(name, { kind: "forced", subject: name, state, base })),
    );
    assert.deepEqual(outcomes.map(({ kind }) => kind).sort(), ["conflict", "conflict", "done"]);
    await untilForced(NAMES.filter((_, i) => outcomes[i]!.kind === "done"));
  },
  async "each server hears what the others believe of endpoints"({ threads }) {
    const latencies = { location: "EU/DE", ms: { fra: 1 } };
    const report = { digest: "targets", statuses: "ud-", latencies, speaksFor: ["EU"] };
    threads.tell("ns1", { kind: "vantage", report });
    for (const name of ["ns2", "ns3"]) {
      await until(`${name} hears what ns1 sees`, () => {
        const last = threads.reports.get(name)!.findLast((one) => one.kind === "vantages");
        const { servers, reports = [] } = last?.vantages ?? {};
        const named = { ...report, name: "ns1" };
        return servers === 3 && reports.some((one) => isDeepStrictEqual(one, named));
      });
    }
  },
  async "a server gets what it has missed, with its disk and without"({ threads }) {
    await threads.stop("ns3");
    await threads.agree(["ns1", "ns2"]);
    assert.equal((await change(threads, "ns1", 3, "four")).kind, "accepted");
    threads.start("ns3");
    await untilOn(threads, "ns3", "four");
    await threads.agree(NAMES);
    await threads.stop("ns2");
    rmSync(threads.folder("ns2"), { recursive: true });
    threads.start("ns2");
    await until("ns2 has a configuration", () => textOn(threads, "ns2") === "four");
    await threads.agree(NAMES);
    assert.equal((await threads.ask("ns2", { kind: "history" })).length, 4);
  },
  async "a server that was removed keeps what it has, until it is added again"({ threads }) {
    const order = (removed: boolean) =>
      threads.ask("ns1", { kind: "server", name: "ns3", address: "", removed, author: "ada" });
    await order(true);
    await until("ns3 knows", async () =>
      /fleet add ns3/.test((await threads.ask("ns3", { kind: "fleet" })).trouble),
    );
    assert.equal((await change(threads, "ns1", 4, "five")).kind, "accepted");
    await assert.rejects(change(threads, "ns3", 4, "never"), /fleet add ns3/);
    assert.equal(textOn(threads, "ns3"), "four");
    const { members } = await threads.ask("ns1", { kind: "fleet" });
    assert.deepEqual(
      members.map(({ name }) => name),
      ["ns1", "ns2"],
    );
    await order(false);
    await untilOn(threads, "ns3", "five");
    await threads.agree(NAMES);
  },
  async "without agreement a change is refused with the reason, and nothing is lost"(world) {
    const { threads } = world;
    await world.cut();
    await assert.rejects(change(threads, "ns1", 5, "never"), /revision 5 stays in use/);
    assert.equal((await threads.ask("ns1", { kind: "history" })).length, 5);
    assert.match((await threads.ask("ns1", { kind: "fleet" })).trouble, /revision 5 stays in use/);
    assert.equal(textOn(threads, "ns1"), "five");
    await world.mend();
    await threads.agree(NAMES);
    assert.equal((await change(threads, "ns2", 5, "six")).kind, "accepted");
    for (const name of NAMES) await untilOn(threads, name, "six");
  },
  async "a staged revision goes to more clients by itself, and then into force"({ threads }) {
    assert.equal((await stage(threads, 6, "seven", [5, 30, 100])).kind, "accepted");
    const shares = new Set<number>();
    const folders = new Set<string>();
    await until("all clients have it", () => {
      for (const staged of loadStaged(threads)) {
        if (staged === null) continue;
        shares.add(staged.share);
        folders.add(readFileSync(join(staged.folder, "azimuth.yaml"), "utf8"));
      }
      return NAMES.every((name) => textOn(threads, name) === "seven");
    });
    assert.deepEqual([[...shares], [...folders]], [[0.05, 0.3], ["seven"]]);
    // Clients keep the staged one until the server has loaded it for all of them.
    const before = loadStaged(threads);
    assert.ok(before.every((staged) => staged?.revision === 7));
    for (const name of NAMES) {
      threads.tell(name, { kind: "loaded", revision: 7, inForce: true, reasons: [] });
    }
    await until("none is staged", () => loadStaged(threads).every((staged) => staged === null));
  },
  async "a staged revision is withdrawn if a server refuses it"({ threads }) {
    await stage(threads, 7, "eight", [5, 100]);
    await until("it is withdrawn", async () => {
      loadStaged(threads, "ns3");
      return isWithdrawn(await threads.ask("ns1", { kind: "rollout" }), 8);
    });
    const { why } = await threads.ask("ns1", { kind: "rollout" });
    assert.equal(why, "ns3 refuses it: no database");
    await until("no server has it", () => loadStaged(threads).every((staged) => staged === null));
    for (const name of NAMES) assert.equal(textOn(threads, name), "seven");
    const history = await threads.ask("ns3", { kind: "history" });
    assert.equal(history.at(-1)?.rollout?.why, "ns3 refuses it: no database");
  },
  async "a staged revision is withdrawn if a guard fails on one server"({ threads }) {
    await stage(threads, 7, "worse", [5, 100]);
    const probes = { passed: 0, failed: 0 };
    const figures = {
      ...{ staged: probes, others: probes, latency: null, load: null },
      ...{ answers: 1000, servfail: 200, servfailBefore: 0 },
    };
    // The others never serve it. So its stage cannot end, however late the figures come.
    await until("it is withdrawn", async () => {
      loadStaged(threads, "", ["ns2"]);
      threads.tell("ns2", { kind: "stage-figures", figures });
      return isWithdrawn(await threads.ask("ns3", { kind: "rollout" }), 9);
    });
    const { why } = await threads.ask("ns3", { kind: "rollout" });
    assert.equal(why, "guard servfail on ns2: 20 % of 1000 answers, before 0 %");
  },
  async "operators move a rollout on and withdraw it, and it survives restarts"(world) {
    const { threads } = world;
    const { ask } = threads;
    await stage(threads, 7, "nine", [5]);
    const who = { author: "bob", reason: "" };
    assert.equal((await ask("ns3", { kind: "move", percent: 40, ...who })).percent, 40);
    await assert.rejects(ask("ns3", { kind: "move", percent: 40, ...who }), /40 % .* already/);
    // Two who have seen 5 %: the second one skips no stage.
    const late = ask("ns2", { kind: "move", percent: null, after: 5, ...who });
    await assert.rejects(late, /^Error: 40 % of the clients have revision 10 now, not 5 %/);
    const other = await change(threads, "ns1", 7, "other");
    assert.deepEqual(other, { kind: "busy", revision: 10, percent: 40 });

    await world.cut();
    await assert.rejects(ask("ns1", { kind: "move", percent: 0, ...who }));
    assert.equal((await ask("ns1", { kind: "rollout" })).percent, 40);
    await world.mend();
    await threads.stop("ns1");
    threads.start("ns1");
    await threads.agree(NAMES);
    await until("ns1 has the share again", () => loadStaged(threads)[0]?.share === 0.4);

    await ask("ns2", { kind: "move", percent: 0, ...who, reason: "slow" });
    await until("no server has it", () => loadStaged(threads).every((staged) => staged === null));
    await assert.rejects(
      ask("ns2", { kind: "move", percent: 0, ...who }),
      /no revision is being rolled out: revision 10 was withdrawn/,
    );
    assert.equal((await change(threads, "ns1", 7, "ten")).kind, "accepted");
    for (const name of NAMES) await untilOn(threads, name, "ten");
  },
};

test("servers reach consensus", { concurrency: 2 }, async (t) => {
  const runs = Object.entries(stores).map(([name, { skip, open }]) =>
    t.test(`by ${name}`, { skip }, async (t) => {
      const world = await open(t as TestContext);
      for (const one of NAMES) world.threads.start(one);
      await world.threads.agree(NAMES);
      // Each goes on where the one before has ended.
      for (const [about, run] of Object.entries(cases)) await t.test(about, () => run(world));
    }),
  );
  await Promise.all(runs);
});
