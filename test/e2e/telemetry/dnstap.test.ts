// SPDX-License-Identifier: Apache-2.0
/** Samples of a running server, received by fstrm_capture and read by dnstap-ldns and dnstap-read. */
import assert from "node:assert/strict";
import { type ChildProcess, execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { type TestContext, test } from "node:test";
import { createSite, startTestDaemon, until, zoneText } from "../../support/daemon.ts";
import { ask, frame, openStream } from "../../support/daemon-client.ts";
import { skipUnlessLong } from "../../support/long.ts";
import { freePort } from "../../support/ports.ts";

const missing = ["fstrm_capture", "dnstap-ldns"].filter(
  (name) => spawnSync(name, ["-h"]).error !== undefined,
);
const skip =
  missing.length > 0 && `${missing.join(" and ")} missing (Debian: fstrm-bin, dnstap-ldns)`;

/** Writes what arrives to `file` when it ends. */
function capture(t: TestContext, file: string, ...to: readonly string[]): ChildProcess {
  const type = "protobuf:dnstap.Dnstap";
  const child = spawn("fstrm_capture", ["-t", type, "-w", file, ...to], { stdio: "ignore" });
  t.after(() => child.kill("SIGKILL"));
  return child;
}

/** What dnstap-ldns says of the messages, without times and sizes. */
function linesOf(file: string): ReadonlySet<string> {
  const text = execFileSync("dnstap-ldns", ["-r", file], { encoding: "utf8" });
  return new Set(
    text
      .trim()
      .split("\n")
      .map((line) => line.replace(/^\S+ \S+ /, "").replace(/ \d+b /, " ")),
  );
}

for (const pump of ["auto", "dgram"]) {
  for (const over of ["unix", "tcp"]) {
    test(`dnstap sends queries and answers over ${over}, with the pump ${pump}`, {
      skip: skip || ((pump === "auto") !== (over === "unix") && skipUnlessLong),
    }, async (t) => {
      const site = createSite(t, { zones: {} });
      const [socket, file, port] = [site.path("tap"), site.path("got"), await freePort()];
      const to = over === "unix" ? { socket } : { address: `127.0.0.1:${port}` };
      const at = over === "unix" ? ["-u", socket] : ["-a", "127.0.0.1", "-p", `${port}`];
      const receiver = capture(t, file, ...at);
      site.write("example.org.zone", zoneText(1, "a A 192.0.2.1"));
      site.configure({
        node: { pump, dnstap: { ...to, sample: 1 } },
        zones: { "example.org": { file: "example.org.zone" } },
      });
      const server = await startTestDaemon(site);
      const sent = async (): Promise<number> =>
        (await server.metrics()).get('azimuth_dnstap_messages_total{result="sent"}')!;
      await until("the UDP thread has a receiver", async () => {
        assert.deepEqual(await ask(server.v4, "a.example.org."), ["192.0.2.1"]);
        return (await sent()) > 0;
      });
      const before = await sent();
      const stream = await openStream(server.v4);
      await until("the TCP thread, too", async () => {
        stream.socket.write(frame({ name: "none.example.org.", type: "AAAA" }));
        await stream.got(stream.replies.length + 1);
        return (await sent()) > before;
      });
      await server.stop();
      receiver.kill("SIGTERM");
      await once(receiver, "exit");
      assert.deepEqual(
        [...linesOf(file)],
        [
          'AQ 127.0.0.1 UDP "a.example.org." IN A',
          'AR 127.0.0.1 UDP "a.example.org." IN A',
          'AQ 127.0.0.1 TCP "none.example.org." IN AAAA',
          'AR 127.0.0.1 TCP "none.example.org." IN AAAA',
        ],
      );
    });
  }
}
