// SPDX-License-Identifier: Apache-2.0
/** Servers that follow a cluster: what they get, whether its servers agree by their own log or by an etcd. */
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { createClusterBackend } from "../../../../src/cluster/store-backend.ts";
import type { RaftReport } from "../../../../src/runtime/threads/cluster-messages.ts";
import type { ChangeRequest } from "../../../../src/state/revision/documents.ts";
import type { Progress } from "../../../../src/state/store/progress.ts";
import { openStoreReader } from "../../../../src/state/store/reader.ts";
import { newAuthority, skipTls } from "../../../support/certificates.ts";
import { skipEtcd, startEtcd } from "../../../support/cluster/etcd.ts";
import { createRaftThreads, type RaftThreads } from "../../../support/cluster/raft-threads.ts";
import { until } from "../../../support/daemon.ts";
import { put } from "../../state/store/support.ts";

const SERVERS = ["ns1", "ns2", "ns3"];
/** A relay, and a server behind it. */
const [RELAY, EDGE] = ["ns4", "ns5"] as const;

async function change(
  { ask }: RaftThreads,
  base: number,
  texts: readonly string[],
  staged?: ChangeRequest["staged"],
): Promise<void> {
  const contents = texts.map((text) => Buffer.from(text));
  const files = contents.map((one, i) => {
    return [i === 0 ? "azimuth.yaml" : `zones/${i}`, hash("sha256", one)] as const;
  });
  const wish = { base, author: "", reason: "", files, contents, staged } as const;
  assert.equal((await ask("ns2", { kind: "change", ...wish })).kind, "accepted");
}

/** What a thread has told last. */
function last<K extends RaftReport["kind"]>(
  { reports }: RaftThreads,
  name: string,
  kind: K,
): Extract<RaftReport, { readonly kind: K }> | undefined {
  const found = reports.get(name)?.findLast((one) => one.kind === kind);
  return found as Extract<RaftReport, { readonly kind: K }> | undefined;
}

/** A change of the store is waited for, from a server that the relay does not follow. */
async function changeStore(t: TestContext, threads: RaftThreads): Promise<void> {
  const backend = createClusterBackend(threads.folder("ns2"));
  t.after(backend.close);
  await backend.confirm();
  const [made] = await backend.apply([{ base: 0, reads: [], writes: [put("a", "1")] }]);
  assert.ok(made?.kind === "done");
  const progress = { version: made.version, lagging: [] };
  const tell = async (name: string, report: Progress): Promise<void> => {
    const reader = openStoreReader(threads.folder(name));
    t.after(reader.close);
    await until(`${name} has the row`, () => reader.list("s").length === 1);
    threads.tell(name, { kind: "store-progress", progress: report });
  };
  for (const name of [...SERVERS, RELAY]) await tell(name, progress);
  await tell(EDGE, { ...progress, lagging: [{ scope: "s", since: 1, reason: "refused" }] });
  await until("the one that refuses it is named", async () => {
    const unserved = await backend.served({ version: made.version, scopes: ["s"] });
    return unserved.map(({ name, reason }) => `${name} ${reason}`).join() === `${EDGE} refused`;
  });
}

const kinds = { "their own log": skipTls, etcd: skipTls || skipEtcd };

for (const [kind, skip] of Object.entries(kinds)) {
  test(`with ${kind}: a server gets configuration, forced states and health, also over a relay`, {
    skip,
  }, async (t) => {
    const etcd = kind === "etcd" ? await startEtcd(t) : null;
    const threads = await createRaftThreads(t, 3, 2, etcd?.config);
    for (const name of SERVERS) threads.start(name);
    await threads.agree(SERVERS);
    // More than goes along without being asked for.
    await change(threads, 0, ["one", "zone ".repeat(100_000)]);
    threads.follow(RELAY, ["ns1", "ns3"]);
    threads.follow(EDGE, ["ns1", "ns3"], [RELAY]);
    const textOf = (name: string, path: string): string =>
      readFileSync(join(threads.folder(name), "cluster/config", path), "utf8");
    for (const name of [RELAY, EDGE]) {
      await until(`${name} has revision 1`, () => textOf(name, "azimuth.yaml") === "one");
      assert.equal(textOf(name, "zones/1").length, 500_000);
    }
    await change(threads, 1, ["two", "zone ".repeat(100_000)]);
    for (const name of [RELAY, EDGE]) {
      await until(`${name} has revision 2`, () => textOf(name, "azimuth.yaml") === "two");
      await until("it is reported", () => last(threads, name, "revision")?.revision === 2);
    }

    const state = { until: null };
    await threads.ask("ns1", { kind: "forced", subject: "pop:fra", state });
    await until("it is drained", () => last(threads, EDGE, "forced")?.list.length === 1);

    await change(threads, 2, ["three"], { stages: [40], stageSecs: 3600 });
    const staged = () => last(threads, EDGE, "staged")?.staged;
    await until("a part of its clients gets revision 3", () => staged()?.share === 0.4);
    assert.equal(readFileSync(join(staged()!.folder, "azimuth.yaml"), "utf8"), "three");
    assert.equal(textOf(EDGE, "azimuth.yaml"), "two");
    const who = { author: "ops", reason: "" };
    await threads.ask("ns1", { kind: "move", percent: 0, ...who });
    await until("none of its clients gets it", () => staged() === null);

    const beliefs = { digest: "2-a", statuses: "ud", loads: null };
    for (const name of SERVERS) {
      threads.tell(name, { kind: "beliefs", revision: 0, doubted: 0, beliefs });
    }
    const told = await until("it knows", () => last(threads, EDGE, "followed") ?? null);
    assert.deepEqual([told.beliefs.statuses, told.revision], ["ud", 2]);
    await until("it follows the relay", async () => {
      return (await threads.ask(EDGE, { kind: "fleet" })).following!.server === RELAY;
    });

    await changeStore(t, threads);

    // Another server publishes when the leader is gone, or any other one with an etcd.
    const gone = (await threads.ask("ns2", { kind: "fleet" })).leader || "ns1";
    await threads.stop(gone);
    const later = { digest: "2-a", statuses: "dd", loads: null };
    for (const name of SERVERS.filter((one) => one !== gone)) {
      threads.tell(name, { kind: "beliefs", revision: 0, doubted: 0, beliefs: later });
    }
    await until("it hears the next one", () => {
      return last(threads, EDGE, "followed")?.beliefs.statuses === "dd";
    });

    // The relay is gone: the cluster itself is next.
    await threads.stop(RELAY);
    await until("it follows a server", async () => {
      const fleet = await threads.ask(EDGE, { kind: "fleet" });
      return ["ns1", "ns3"].includes(fleet.following!.server ?? "") && fleet.trouble === "";
    });
    const forced = { kind: "forced", subject: null, state: null } as const;
    await assert.rejects(
      threads.ask(EDGE, forced),
      /ns5 only follows the cluster: run this on ns1/,
    );
  });
}

test("without its certificate a server keeps its state, and names the missing file", {
  skip: skipTls,
}, async (t) => {
  const threads = await createRaftThreads(t, 1, 1);
  const [server, edge] = threads.names as [string, string];
  threads.start(server);
  await threads.agree([server]);
  threads.follow(edge, [server], [server]);
  const beliefs = { digest: "2-a", statuses: "ud", loads: null };
  threads.tell(server, { kind: "beliefs", revision: 0, doubted: 0, beliefs });
  await until("it knows", () => last(threads, edge, "followed") ?? null);
  await threads.stop(edge);
  rmSync(join(threads.folder(edge), `../${edge}.key`));
  threads.follow(edge, [server], [server]);
  await until("it begins with it", () => last(threads, edge, "followed") ?? null);
  await until("it says so", async () => {
    return /\.key: /.test((await threads.ask(edge, { kind: "fleet" })).trouble);
  });
});

test("a server whose certificate is not accepted reports the reason", {
  skip: skipTls,
}, async (t) => {
  const threads = await createRaftThreads(t, 1, 1);
  const [server, edge] = threads.names as [string, string];
  threads.start(server);
  await threads.agree([server]);
  const stranger = newAuthority([edge]).servers.get(edge)!;
  const file = (kind: string): string => join(threads.folder(edge), `../${edge}.${kind}`);
  writeFileSync(file("certificate"), stranger.certificate);
  writeFileSync(file("key"), stranger.key);
  threads.follow(edge, [server], [server]);
  await until("it says so", async () => {
    const { trouble } = await threads.ask(edge, { kind: "fleet" });
    return /ca does not accept .*certificate/.test(trouble);
  });
});

test("a server fetches damaged files again", { skip: skipTls }, async (t) => {
  const threads = await createRaftThreads(t, 3, 1);
  const edge = threads.names[3]!;
  for (const name of SERVERS) threads.start(name);
  await threads.agree(SERVERS);
  threads.follow(edge, SERVERS, SERVERS);
  await change(threads, 0, ["zones: {}"]);
  const isHere = async (): Promise<boolean> =>
    (await threads.ask(edge, { kind: "fleet" })).revision === 1;
  await until("it has the revision", isHere);
  await threads.stop(edge);
  writeFileSync(join(threads.folder(edge), "cluster/revisions"), "damaged");
  threads.follow(edge, SERVERS, SERVERS);
  await until("it has it again", isHere);
});

test("a server with an unwritable disk stays connected, and reports the reason", {
  skip: skipTls,
}, async (t) => {
  const threads = await createRaftThreads(t, 3, 1);
  const edge = threads.names[3]!;
  for (const name of SERVERS) threads.start(name);
  await threads.agree(SERVERS);
  threads.follow(edge, ["ns1"], ["ns1"]);
  await until("it is there", () => last(threads, edge, "ready") ?? null);
  const files = join(threads.folder(edge), "cluster/files");
  rmSync(files, { recursive: true });
  writeFileSync(files, "");
  await change(threads, 0, ["zones: {}"]);
  await until("the cluster knows why", async () => {
    const { subscribers = [] } = await threads.ask("ns1", { kind: "fleet" });
    return subscribers.some(({ reasons }) => /refuses configuration/.test(reasons.join()));
  });
  const { following } = await threads.ask(edge, { kind: "fleet" });
  assert.deepEqual([following?.server, following?.refused], ["ns1", 1]);
});
