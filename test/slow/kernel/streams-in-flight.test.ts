// SPDX-License-Identifier: Apache-2.0
/** Whatever ends a connection, the requests that it has accepted are answered first. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { type TestContext, test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import {
  COUNTER_QUERIES_HTTPS,
  COUNTER_TCP_EVICTED,
  COUNTER_TCP_LIMITED,
  COUNTER_TCP_STALLED,
  COUNTER_TCP_TIMED_OUT,
} from "../../../src/base/layout/gen/counters.ts";
import { composeQuery } from "../../../src/dns/protocol/compose.ts";
import type { DataPlane, TcpLimits } from "../../../src/runtime/dataplane/threads.ts";
import { newCertificate, skipTls } from "../../support/certificates.ts";
import { until } from "../../support/daemon.ts";
import { http2Frame, openClient, PROTOCOLS, timesIn } from "../../support/kernel/stream-clients.ts";
import { NATIVE, SCRIPT } from "../../support/kernel/stream-thread.ts";
import { startWithAllRoles } from "../../support/kernel/stream-twins.ts";
import { nativeForTests } from "../../support/native.ts";

const WWW = composeQuery({ name: "www.t.", type: "A" });
const BIG = composeQuery({ name: "big.t.", type: "TXT" });
/** With a TSIG record, so it is a slow request on every transport. */
const SIGNED = Uint8Array.of(...WWW, 0, 0, 250, 0, 255, 0, 0, 0, 0, 0, 17, ...Array(17).fill(0));
SIGNED[11] = 1;
const ANSWER = "the slow answer";
const GOAWAY = http2Frame(7, 0, 0, ...Array(8).fill(0));

const pem = skipTls ? undefined : newCertificate();

/** A thread whose slow requests wait for `release`. */
async function start(t: TestContext, dataPlane: DataPlane, limits: Partial<TcpLimits> = {}) {
  const thread = await startWithAllRoles(t, dataPlane, limits, pem);
  const waiting: (() => void)[] = [];
  thread.takeSlow((_, reply) => waiting.push(() => reply(Buffer.from(ANSWER), true)));
  const release = (): void => {
    for (const reply of waiting.splice(0)) reply();
  };
  /** A client of each protocol with a slow request under way. */
  const askSlowly = async () => {
    const clients = await Promise.all(PROTOCOLS.map((protocol) => openClient(thread, protocol)));
    for (const { ask } of clients) ask(SIGNED);
    await until("all are under way", () => waiting.length === clients.length);
    return clients;
  };
  const answerAndEnd = async (clients: Awaited<ReturnType<typeof askSlowly>>): Promise<void> => {
    release();
    for (const [i, { ended, received }] of clients.entries()) {
      assert.deepEqual([await ended, timesIn(received(), ANSWER)], ["end", 1], PROTOCOLS[i]);
    }
  };
  return { thread, waiting, release, askSlowly, answerAndEnd };
}

for (const dataPlane of [NATIVE, SCRIPT]) {
  const skip = skipTls || (dataPlane === NATIVE && nativeForTests().reason);
  test(`accepted requests are answered before a connection closes, with pump ${dataPlane.pump}`, {
    skip,
    concurrency: 3,
  }, async (all) => {
    const tests: Promise<void>[] = [];
    const it = (name: string, run: (t: TestContext) => Promise<void>) =>
      tests.push(all.test(name, run));

    it("a client that closes its side, or sends GOAWAY, gets its slow answer", async (t) => {
      const { askSlowly, answerAndEnd } = await start(t, dataPlane, { idleMs: 3_600_000 });
      for (const how of ["alert and FIN", "GOAWAY"]) {
        const clients = await askSlowly();
        for (const [i, { socket }] of clients.entries()) {
          if (how === "GOAWAY" && PROTOCOLS[i] === "h2") socket.write(GOAWAY);
          else socket.end();
        }
        await pause(200);
        await answerAndEnd(clients);
      }
    });

    it("a malformed request does not cut off the answer before it", async (t) => {
      const { askSlowly, answerAndEnd } = await start(t, dataPlane);
      const clients = (await askSlowly()).slice(0, 3);
      for (const { socket } of clients) socket.write("\0\x03no request\r\n\r\n");
      await pause(200);
      await answerAndEnd(clients);
    });

    it("the idle timeout waits for a slow answer", async (t) => {
      const { askSlowly, answerAndEnd } = await start(t, dataPlane, { idleMs: 4000 });
      const clients = await askSlowly();
      await pause(5000);
      await answerAndEnd(clients);
    });

    it("at its maximum age a connection accepts no more requests, and answers the pending ones", async (t) => {
      const server = await start(t, dataPlane, { totalMs: 5000 });
      const clients = await server.askSlowly();
      await until("all are too old", () => server.thread.counted(COUNTER_TCP_TIMED_OUT) === 4);
      for (const { ask } of clients) ask(SIGNED);
      await pause(200);
      assert.equal(server.waiting.length, 4);
      await server.answerAndEnd(clients);
    });

    it("a new connection does not replace one with a slow request", async (t) => {
      const { thread, askSlowly, release } = await start(t, dataPlane, { connectionsMax: 4 });
      const clients = await askSlowly();
      await (await openClient(thread, "tcp")).ended;
      assert.equal(thread.counted(COUNTER_TCP_EVICTED), 1);
      release();
      await until("all have it", () => clients.every((one) => one.received().includes(ANSWER)));
    });

    it("a client that has used up its time still gets its pending answers", async (t) => {
      const { thread, askSlowly, answerAndEnd } = await start(t, dataPlane);
      const rate = { streamMicrosPerSecond: 50_000, streamMicrosAtOnce: 2_500_000 };
      thread.limit({ streamMode: 2, ...rate, keys: [3, 5] });
      const overHttp2 = (await askSlowly()).slice(3);
      await thread.exhaust("127.0.0.1");
      overHttp2[0]!.ask(WWW);
      await until("it is limited", () => thread.counted(COUNTER_TCP_LIMITED) === 1);
      await answerAndEnd(overHttp2);
    });

    it("the end of a drain waits for slow answers", async (t) => {
      const { thread, askSlowly, answerAndEnd } = await start(t, dataPlane);
      const idle = await openClient(thread, "dot");
      const clients = await askSlowly();
      const exited = once(thread.worker, "exit");
      thread.worker.postMessage({ kind: "drain", ms: 0, finishMs: 120_000 });
      await idle.ended;
      await answerAndEnd(clients);
      await exited;
    });

    it("HTTPS has the limits of slow requests and unread answers", async (t) => {
      const { thread, waiting, release } = await start(t, dataPlane, { inFlightMax: 2 });
      const slow = await openClient(thread, "h2");
      slow.ask(SIGNED, SIGNED, SIGNED);
      await until("two are under way", () => waiting.length >= 2);
      await pause(200);
      assert.equal(waiting.length, 2);
      await until("all are answered", () => {
        release();
        return timesIn(slow.received(), ANSWER) === 3;
      });
      const before = thread.counted(COUNTER_QUERIES_HTTPS);
      const closed = await openClient(thread, "h2");
      // A window of 0 for each stream.
      closed.socket.write(http2Frame(4, 0, 0, 0, 4, 0, 0, 0, 0));
      closed.ask(...Array(100).fill(BIG));
      // Of 8.6 kB each.
      await until("128 KiB wait", () => thread.counted(COUNTER_QUERIES_HTTPS) - before >= 16);
      await pause(200);
      assert.equal(thread.counted(COUNTER_QUERIES_HTTPS) - before, 16);
      closed.socket.end(http2Frame(4, 0, 0, 0, 4, 0, 1, 0, 0));
      await closed.ended;
      assert.equal(timesIn(closed.received(), "\x03big\x01t"), 100);
    });

    it("pipelined requests of HTTP/1.1 are all answered after a half-close", async (t) => {
      const { thread } = await start(t, dataPlane);
      const { socket, ask, ended, received } = await openClient(thread, "http/1.1");
      const type = "Content-Type: application/dns-message";
      const head = `POST /dns-query HTTP/1.1\r\nHost: t\r\n${type}\r\nContent-Length: ${BIG.length}`;
      for (let i = 0; i < 100; i += 1) {
        socket.write(Buffer.concat([Buffer.from(`${head}\r\n\r\n`), BIG]));
        ask(BIG);
      }
      socket.end();
      assert.deepEqual([await ended, timesIn(received(), "\x03big\x01t")], ["end", 200]);
    });

    it("a client that reads its answers slowly is not stalled", async (t) => {
      const { thread } = await start(t, dataPlane, { idleMs: 6000 });
      const { socket, ask, ended, received } = await openClient(thread, "tcp");
      ask(...Array(1000).fill(BIG));
      socket.pause().end();
      // 100 kB a second, for more than two idle times.
      const reading = setInterval(() => socket.read(10_000), 100);
      await pause(14_000);
      clearInterval(reading);
      socket.resume();
      assert.deepEqual([await ended, timesIn(received(), "\x03big\x01t")], ["end", 1000]);
      assert.equal(thread.counted(COUNTER_TCP_STALLED), 0);
    });
    await Promise.all(tests);
  });
}
