// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { existsSync, readdirSync, readFileSync, utimesSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import {
  CLAIM_NAME,
  claimAddresses,
  claimFolder,
  findServerPid,
} from "../../../../src/runtime/threads/claim.ts";
import { createFolder } from "../../../support/control.ts";
import { until } from "../../../support/daemon.ts";
import { freePort } from "../../../support/ports.ts";

const at = (port: number) => [{ host: "127.0.0.1", port, family: 4 as const }];

test("free addresses are claimed and released, and port 0 is always free", async () => {
  const port = await freePort();
  await claimAddresses(at(port));
  await claimAddresses([...at(port), ...at(0)]);
});

test("a socket with SO_REUSEPORT also makes an address busy", async (t) => {
  const socket = createSocket({ type: "udp4", reusePort: true });
  t.after(() => socket.close());
  await new Promise<void>((resolve) => socket.bind(0, "127.0.0.1", resolve));
  const { port } = socket.address();
  const wanted = new RegExp(`cannot listen on 127\\.0\\.0\\.1:${port} \\(UDP\\): another program`);
  await assert.rejects(claimAddresses(at(port)), wanted);
});

test("TCP sockets count too, and an address of another machine is reported as such", async (t) => {
  const server = createServer();
  t.after(() => server.close());
  const port = await freePort();
  await new Promise<void>((resolve) => server.listen(port, "127.0.0.1", resolve));
  await assert.rejects(claimAddresses(at(port)), /\(TCP\): another program/);
  const foreign = [{ host: "192.0.2.1", port, family: 4 as const }];
  await assert.rejects(claimAddresses(foreign), /192\.0\.2\.1:\d+ \(UDP\): this machine does not/);
});

test("a state folder belongs to one server, and is free when it ended", async (t) => {
  const { folder } = createFolder(t);
  const before = readdirSync(folder);
  const release = await claimFolder(folder, "control.sock");
  const words = new RegExp(`another server uses .*: process ${process.pid}$`);
  await assert.rejects(claimFolder(folder, "control.sock"), words);
  release();
  assert.deepEqual(readdirSync(folder), before);
  (await claimFolder(folder, "control.sock"))();
});

test("a dead process, or one whose pid was reused, holds no claim", async (t) => {
  const { folder } = createFolder(t);
  const child = spawn(process.execPath, ["-e", ""]);
  await new Promise((resolve) => child.once("close", resolve));
  for (const left of [`${child.pid} gone\n`, `${process.pid} before/1\n`, "", "nonsense\n"]) {
    writeFileSync(join(folder, CLAIM_NAME), left);
    (await claimFolder(folder, "control.sock"))();
    assert.equal(existsSync(join(folder, CLAIM_NAME)), false);
  }
});

test("a zombie process holds no claim", async (t) => {
  const { folder } = createFolder(t);
  const parent = spawn("sh", ["-c", "sleep 100 & echo $!; exec sleep 100"]);
  t.after(() => parent.kill("SIGKILL"));
  const [said] = await once(parent.stdout, "data");
  const pid = Number(said);
  const words = () => readFileSync(`/proc/${pid}/stat`, "utf8").split(" ");
  // Until then the shell would wait for its child.
  await until("the shell is replaced", () => {
    return readFileSync(`/proc/${parent.pid}/comm`, "utf8") === "sleep\n";
  });
  process.kill(pid, "SIGKILL");
  await until("it has ended", () => words()[2] === "Z");
  const boot = readFileSync("/proc/sys/kernel/random/boot_id", "utf8").trim();
  writeFileSync(join(folder, CLAIM_NAME), `${pid} ${boot}/${words()[21]}\n`);
  (await claimFolder(folder, "control.sock"))();
});

test("a server that was killed is waited for until its sockets are closed", async (t) => {
  const { folder } = createFolder(t);
  const text = `
    const socket = require("node:dgram").createSocket("udp4").bind(0, "127.0.0.1", () => {
      new (require("node:worker_threads").Worker)("setInterval(() => {}, 1000)", { eval: true })
        .once("online", () => console.log(socket.address().port));
    });`;
  const server = spawn(process.execPath, ["-e", text]);
  const [port] = await once(server.stdout, "data");
  const words = () => readFileSync(`/proc/${server.pid}/stat`, "utf8").split(" ");
  const boot = readFileSync("/proc/sys/kernel/random/boot_id", "utf8").trim();
  writeFileSync(join(folder, CLAIM_NAME), `${server.pid} ${boot}/${words()[21]}\n`);
  const ended = once(server, "exit");
  server.kill("SIGKILL");
  // Without a turn of the event loop, in which the parent would ask for the exit code.
  while (words()[2] !== "Z");
  (await claimFolder(folder, "control.sock"))();
  await claimAddresses(at(Number(port)), ["UDP"]);
  await ended;
});

test("a server that cannot be seen is found by its socket", async (t) => {
  const { folder } = createFolder(t);
  const server = createServer();
  t.after(() => server.close());
  await new Promise<void>((resolve) => server.listen(join(folder, "control.sock"), resolve));
  await assert.rejects(
    claimFolder(folder, "control.sock"),
    /a process outside this container or namespace/,
  );
  assert.equal(existsSync(join(folder, CLAIM_NAME)), false);
});

test("a folder that cannot be written to is named", async (t) => {
  const { folder, write } = createFolder(t);
  write("file", "");
  await assert.rejects(claimFolder(join(folder, "file"), "s"), /state folder .*: not a folder/);
});

test("a server that sees another boot id is found, but not one of an earlier boot", (t) => {
  const { folder, write } = createFolder(t);
  const child = spawn("sleep", ["100"]);
  t.after(() => child.kill());
  const start = readFileSync(`/proc/${child.pid}/stat`, "utf8").split(" ")[21];

  const file = write(CLAIM_NAME, `${child.pid} other/${start}\n`);
  assert.equal(findServerPid(folder), child.pid);

  utimesSync(file, 1, 1);
  assert.equal(findServerPid(folder), null);
});
