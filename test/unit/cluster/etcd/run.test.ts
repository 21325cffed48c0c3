// SPDX-License-Identifier: Apache-2.0
/** What can happen to an etcd while servers agree there; `agreement.test.ts` has what they promise. */
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import type { ChangeResult } from "../../../../src/state/revision/documents.ts";
import { skipTls } from "../../../support/certificates.ts";
import { skipEtcd, startEtcd } from "../../../support/cluster/etcd.ts";
import { createRaftThreads, type RaftThreads } from "../../../support/cluster/raft-threads.ts";
import { until } from "../../../support/daemon.ts";

const NAMES = ["ns1", "ns2"];

function change(threads: RaftThreads, name: string, base: number): Promise<ChangeResult> {
  const text = Buffer.from(`revision ${base + 1}`);
  const files = [["azimuth.yaml", hash("sha256", text)] as const];
  const who = { author: "ada", reason: "" };
  return threads.ask(name, { kind: "change", base, ...who, files, contents: [text] });
}

const untilOn = (threads: RaftThreads, name: string, revision: number) =>
  until(`${name} has revision ${revision}`, () => {
    const path = join(threads.folder(name), "cluster/config/azimuth.yaml");
    return readFileSync(path, "utf8") === `revision ${revision}`;
  });

const untilTrouble = (threads: RaftThreads, name: string, pattern: RegExp) =>
  until(`${name} says ${pattern}`, async () =>
    pattern.test((await threads.ask(name, { kind: "fleet" })).trouble),
  );

test("the cluster survives an etcd that is frozen, compacted, or loses its data", {
  skip: skipTls || skipEtcd,
}, async (t) => {
  const etcd = await startEtcd(t);
  const threads = await createRaftThreads(t, 3, 0, etcd.config);
  for (const name of NAMES) threads.start(name);
  await threads.agree(NAMES);
  await change(threads, "ns1", 0);
  for (const name of NAMES) await untilOn(threads, name, 1);

  // Frozen: connections stay open, and nothing comes.
  etcd.signal("SIGSTOP");
  for (const name of NAMES) await untilTrouble(threads, name, /no response.*revision 1 stays/);
  etcd.signal("SIGCONT");
  await threads.agree(NAMES);
  assert.equal((await change(threads, "ns2", 1)).kind, "accepted");
  await untilOn(threads, "ns1", 2);

  // Compacted while one server watches, and one is away.
  await threads.stop("ns2");
  assert.equal((await change(threads, "ns1", 2)).kind, "accepted");
  const { header } = JSON.parse(etcd.ctl("get", "/", "--write-out=json"));
  etcd.ctl("compact", String(header.revision));
  threads.start("ns2");
  await untilOn(threads, "ns2", 3);
  assert.equal((await change(threads, "ns2", 3)).kind, "accepted");
  await untilOn(threads, "ns1", 4);

  // S3: nobody returns to nothing, and everything is written back.
  await etcd.kill();
  rmSync(join(etcd.folder, "data"), { recursive: true });
  await etcd.start();
  await threads.agree(NAMES);
  assert.equal((await threads.ask("ns1", { kind: "history" })).length, 4);
  assert.equal((await change(threads, "ns1", 4)).kind, "accepted");
  await untilOn(threads, "ns2", 5);
  threads.start("ns3");
  await untilOn(threads, "ns3", 5);
  const { files } = await threads.ask("ns3", { kind: "files", revision: 1 });
  const [found] = await threads.ask("ns3", { kind: "content", digests: [files[0]![1]] });
  assert.equal(Buffer.from(found!).toString(), "revision 1");
});

test("a wrong password is reported in one line, and the corrected one is picked up automatically", {
  skip: skipTls || skipEtcd,
}, async (t) => {
  const etcd = await startEtcd(t);
  for (const words of ["user add root:pw", "user grant-role root root", "auth enable"]) {
    etcd.ctl(...words.split(" "));
  }
  const passwordFile = join(etcd.folder, "password");
  writeFileSync(passwordFile, "wrong");
  const threads = await createRaftThreads(t, 1, 0, { ...etcd.config, user: "root", passwordFile });
  threads.start("ns1");
  await untilTrouble(threads, "ns1", /^etcd refuses user root with the password in .*password$/);
  await assert.rejects(change(threads, "ns1", 0), /^Error: etcd refuses user root/);
  writeFileSync(passwordFile, "pw");
  await threads.agree(["ns1"]);
  assert.equal((await change(threads, "ns1", 0)).kind, "accepted");
});
