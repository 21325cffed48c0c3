// SPDX-License-Identifier: Apache-2.0
/** Troubles of a real etcd. Its versions report them differently: see AZIMUTH_TEST_ETCD in CONTRIBUTING.md. */
import assert from "node:assert/strict";
import { generateKeyPairSync, hash } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { createEtcdClient } from "../../../src/cluster/etcd/client.ts";
import type { EtcdSettings } from "../../../src/cluster/etcd/gateway.ts";
import { skipTls } from "../../support/certificates.ts";
import { type Etcd, skipEtcd, startEtcd } from "../../support/cluster/etcd.ts";
import { createRaftThreads, type RaftThreads } from "../../support/cluster/raft-threads.ts";
import { until } from "../../support/daemon.ts";
import { longTest } from "../../support/long.ts";

const skip = skipTls || skipEtcd;
const ROOT = "--user=root:pw";
const NAMES = ["ns1", "ns2"];

function change(threads: RaftThreads, name: string, base: number, text: string) {
  const octets = Buffer.from(text);
  const files = [["azimuth.yaml", hash("sha256", octets)] as const];
  const who = { author: "ada", reason: text.slice(0, 10) };
  return threads.ask(name, { kind: "change", base, ...who, files, contents: [octets] });
}

const drain = (threads: RaftThreads, name: string, subject: string) =>
  threads.ask(name, { kind: "forced", subject, state: { until: null } });

/** Waits for `1 one,2 two; pop:fra`, and for the files of the last revision. */
async function untilAll(threads: RaftThreads, expected: string, names = NAMES): Promise<void> {
  for (const name of names) {
    await until(`${name} has ${expected}`, async () => {
      const history = await threads.ask(name, { kind: "history" });
      const forced = threads.reports.get(name)!.findLast((one) => one.kind === "forced");
      const revisions = history.map(({ number, reason }) => `${number} ${reason}`);
      assert.equal(`${revisions}; ${forced?.list.map((one) => one.subject) ?? ""}`, expected);
      const path = join(threads.folder(name), "cluster/config/azimuth.yaml");
      return readFileSync(path, "utf8") === history.at(-1)!.reason;
    });
  }
}

async function startServers(t: TestContext, config: Etcd["config"]): Promise<RaftThreads> {
  const threads = await createRaftThreads(t, 3, 0, config);
  for (const name of NAMES) threads.start(name);
  await threads.agree(NAMES);
  await change(threads, "ns1", 0, "one");
  await untilAll(threads, "1 one; ");
  return threads;
}

function requireUser(etcd: Etcd, tls: readonly string[] = []): Etcd["config"] {
  for (const words of ["user add root:pw", "user grant-role root root", "auth enable"]) {
    etcd.ctl(...tls, ...words.split(" "));
  }
  const passwordFile = join(etcd.folder, "password");
  writeFileSync(passwordFile, "pw");
  return { ...etcd.config, user: "root", passwordFile };
}

function openClient(t: TestContext, settings: EtcdSettings) {
  const client = createEtcdClient(settings);
  t.after(() => client.close());
  return client;
}

/** Gives what restores it. */
function takeSnapshot(etcd: Etcd, ...flags: readonly string[]): () => Promise<void> {
  const file = join(etcd.folder, "snapshot");
  etcd.ctl(...flags, "snapshot", "save", file);
  return async () => {
    await etcd.kill();
    etcd.restore(file);
    await etcd.start();
  };
}

test("servers log in again after a restart and after a restore", { skip }, async (t) => {
  const etcd = await startEtcd(t);
  const config = requireUser(etcd);
  // A token has the index of the log, which begins again after a restore.
  const client = openClient(t, config);
  for (let i = 0; i < 200; i += 1) {
    await client.change({ puts: [{ key: "/other", value: Uint8Array.of(i) }] });
  }
  const threads = await startServers(t, config);
  await etcd.kill();
  await etcd.start();
  assert.equal((await change(threads, "ns2", 1, "two")).kind, "accepted");
  await untilAll(threads, "1 one,2 two; ");

  await takeSnapshot(etcd, ROOT)();
  await until("ns1 takes a change", () => change(threads, "ns1", 2, "three"));
  await untilAll(threads, "1 one,2 two,3 three; ");
});

test("a server that is ahead of a restored etcd writes its state back", { skip }, async (t) => {
  const etcd = await startEtcd(t);
  const threads = await startServers(t, etcd.config);
  const restore = takeSnapshot(etcd);
  await threads.stop("ns2");
  for (const [i, text] of ["two", "three"].entries()) await change(threads, "ns1", i + 1, text);
  await drain(threads, "ns1", "pop:iad");
  await restore();
  threads.start("ns2");
  await untilAll(threads, "1 one,2 two,3 three; pop:iad");
});

test("changes from before and after a restore are merged", { skip }, async (t) => {
  const etcd = await startEtcd(t);
  const threads = await startServers(t, etcd.config);
  const restore = takeSnapshot(etcd);
  await threads.stop("ns2");
  for (const [i, text] of ["two", "three"].entries()) await change(threads, "ns1", i + 1, text);
  await drain(threads, "ns1", "pop:iad");
  await threads.stop("ns1");
  await restore();
  threads.start("ns2");
  await threads.agree(["ns2"]);
  assert.equal((await change(threads, "ns2", 1, "later")).kind, "accepted");
  await drain(threads, "ns2", "pop:fra");
  threads.start("ns1");
  threads.start("ns3");
  await untilAll(threads, "1 one,2 two,3 three,4 later; pop:iad,pop:fra", [...NAMES, "ns3"]);

  // A server serves a later revision, and has not written it back.
  threads.tell("ns1", { kind: "loaded", revision: 9, inForce: true, reasons: [] });
  await until("ns2 knows", async () => {
    const { members } = await threads.ask("ns2", { kind: "fleet" });
    return members.some(({ revision }) => revision === 9);
  });
  await assert.rejects(change(threads, "ns2", 4, "never"), /etcd lacks revision 9, which ns1 has/);
});

test("refusals of etcd are reported, and lose no file", { skip }, async (t) => {
  const etcd = await startEtcd(t);
  const threads = await startServers(t, etcd.config);
  await etcd.kill();
  await etcd.start({ "max-request-bytes": "200000", "quota-backend-bytes": "2000000" });
  await threads.agree(NAMES);
  await assert.rejects(change(threads, "ns1", 1, "x".repeat(600_000)), /etcd refuses the request/);
  assert.equal((await change(threads, "ns1", 1, "two")).kind, "accepted");
  await untilAll(threads, "1 one,2 two; ");

  // etcd has lost the files.
  etcd.ctl("del", "--prefix", "/azimuth/protocol-2/files/");
  await threads.stop("ns1");
  for (const name of ["ns1", "ns3"]) threads.start(name);
  await untilAll(threads, "1 one,2 two; ", ["ns3"]);

  const client = openClient(t, etcd.config);
  const puts = [{ key: "/other", value: new Uint8Array(100_000) }];
  await assert.rejects(async () => {
    for (let i = 0; i < 1000; i += 1) await client.change({ puts });
  }, /space exceeded/);
  await assert.rejects(change(threads, "ns1", 2, "three"), /space exceeded.*revision 2 stays/);
  threads.tell("ns2", { kind: "vantage", report: { digest: "targets", statuses: "d" } });
  for (const name of NAMES) {
    await until(`${name} reports it`, async () =>
      /space exceeded/.test((await threads.ask(name, { kind: "fleet" })).trouble),
    );
  }
});

longTest("a JWT is renewed after a change of users", { skip }, async (t) => {
  const etcd = await startEtcd(t);
  const config = requireUser(etcd);
  const pair = generateKeyPairSync("rsa", { modulusLength: 2048 });
  const [pub, key] = [join(etcd.folder, "jwt.pub"), join(etcd.folder, "jwt.key")];
  writeFileSync(pub, pair.publicKey.export({ type: "spki", format: "pem" }));
  writeFileSync(key, pair.privateKey.export({ type: "pkcs1", format: "pem" }));
  await etcd.kill();
  await etcd.start({ "auth-token": `jwt,pub-key=${pub},priv-key=${key},sign-method=RS256,ttl=1h` });
  const client = openClient(t, config);
  await client.get("/a");
  etcd.ctl(ROOT, "user", "add", "other:pw");
  assert.equal(await client.change({ puts: [{ key: "/a", value: Uint8Array.of(1) }] }), true);
});

longTest(
  "errors name a common name in the certificate, and a missing gateway",
  { skip },
  async (t) => {
    const secure = await startEtcd(t, true);
    const { ca, certificate, key } = secure.config;
    const config = requireUser(secure, [`--cacert=${ca}`, `--cert=${certificate}`, `--key=${key}`]);
    await assert.rejects(
      openClient(t, config).get("/a"),
      /rejects a `certificate` with a common name/,
    );

    const plain = await startEtcd(t);
    await plain.kill();
    await plain.start({ "enable-grpc-gateway": "false" });
    await assert.rejects(openClient(t, plain.config).get("/a"), /404.*`enable-grpc-gateway: true`/);
  },
);
