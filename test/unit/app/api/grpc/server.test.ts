// SPDX-License-Identifier: Apache-2.0
/** Limits of connections and calls, with a bare HTTP/2 client. Real clients: test/e2e/grpc.test.ts. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { type ClientHttp2Session, connect, type OutgoingHttpHeaders } from "node:http2";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { type TestContext, test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { gzipSync } from "node:zlib";
import type { GrpcOptions } from "../../../../../src/app/api/grpc/call.ts";
import { createGrpcServer } from "../../../../../src/app/api/grpc/server.ts";
import { problemReply } from "../../../../../src/runtime/http/problem.ts";
import { view } from "../sample.ts";

const CHECK = "/grpc.health.v1.Health/Check";
const REFLECT = "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo";

async function start(
  t: TestContext,
  changes: Partial<GrpcOptions> = {},
  onAccept = (_: Socket) => {},
) {
  const grpc = createGrpcServer({
    view: view(),
    log: { info() {}, warn() {}, error() {} },
    admit: () => ({ name: "", role: "read" }),
    connectionsMax: 2,
    sizeMax: 100,
    timeoutMs: 60_000,
    onFailure: assert.ifError,
    ...changes,
  });
  // The option is that of an HTTP server, which accepts the connections of the API.
  const listener = createServer({ allowHalfOpen: true }, grpc.accept).listen(0, "127.0.0.1");
  await once(listener.on("connection", onAccept), "listening");
  t.after(() => {
    grpc.close();
    listener.close();
  });
  const { port } = listener.address() as AddressInfo;
  return () => connect(`http://127.0.0.1:${port}`).on("error", () => {});
}

function frame(message: Uint8Array, flag = 0): Buffer {
  return Buffer.from([flag, 0, 0, 0, message.length, ...message]);
}
const EMPTY = frame(Buffer.alloc(0));

/** The status and the body of a reply. Without `body`, the request stays open. */
function call(
  session: ClientHttp2Session,
  body: Buffer | Promise<Buffer> | null,
  more: OutgoingHttpHeaders = {},
) {
  const head = { ":method": "POST", ":path": CHECK, "content-type": "application/grpc" };
  const stream = session.request({ ...head, ...more });
  const fields: Record<string, unknown> = {};
  const parts: Buffer[] = [];
  for (const event of ["response", "trailers"]) stream.on(event, (it) => Object.assign(fields, it));
  stream.on("data", (part: Buffer) => parts.push(part));
  if (body instanceof Promise) void body.then((late) => stream.end(late));
  else if (body !== null) stream.end(body);
  return once(stream, "end").then(() => {
    stream.close();
    return { code: Number(fields["grpc-status"]), body: Buffer.concat(parts) };
  });
}

test("R1: the gate gets peer and headers, and refuses before a message arrives", async (t) => {
  const requests: unknown[] = [];
  const open = await start(t, {
    admit({ peer, tls, headers }, { openAs }) {
      requests.push([peer, tls, headers["host"], headers["origin"], openAs]);
      return { why: "rate", reply: problemReply(429, "Too many requests.") };
    },
  });
  const { code } = await call(open(), null, { ":authority": "a.test", origin: "https://b.test" });
  assert.equal(code, 8);
  assert.deepEqual(requests, [["127.0.0.1", null, "a.test", "https://b.test", "health"]]);
});

test("R1, R3: large and compressed messages are refused", async (t) => {
  const session = (await start(t))();
  assert.deepEqual(await call(session, EMPTY), { code: 0, body: frame(Buffer.from([8, 1])) });
  assert.equal((await call(session, frame(Buffer.alloc(101)))).code, 8);
  const compressed = frame(gzipSync(""), 1);
  assert.equal((await call(session, compressed, { "grpc-encoding": "gzip" })).code, 12);
  assert.equal((await call(session, EMPTY, { "grpc-encoding": "gzip" })).code, 0);
});

test("R2: a missing message, a bad one and a failure each end with a status", async (t) => {
  const failures: string[] = [];
  const ready = () => assert.fail("broken");
  const onFailure = (_: unknown, path: string) => void failures.push(path);
  const session = (await start(t, { view: view({ ready }), onFailure }))();
  assert.equal((await call(session, frame(Buffer.from([0xff])))).code, 3);
  assert.equal((await call(session, EMPTY)).code, 13);
  assert.deepEqual(failures, [CHECK]);
  assert.equal((await call(session, EMPTY, { ":path": "/no.Such/Method" })).code, 12);
  const impatient = (await start(t, { timeoutMs: 1 }))();
  assert.equal((await call(impatient, null)).code, 4);
});

test("reflection answers all requests that came before the end of the stream", async (t) => {
  const session = (await start(t))();
  const list = frame(Buffer.from([7 * 8 + 2, 0]));
  const { code, body } = await call(session, Buffer.concat(Array(50).fill(list)), {
    ":path": REFLECT,
  });
  assert.deepEqual([code, `${body}`.match(/azimuth\.v1\.Azimuth/g)?.length], [0, 50]);
});

test("a connection beyond the limit replaces the oldest", async (t) => {
  const open = await start(t);
  const oldest = open();
  const closed = new Promise((resolve) => oldest.once("close", resolve));
  await call(oldest, EMPTY);
  const others = [open(), open()];
  await closed;
  for (const session of others) assert.equal((await call(session, EMPTY)).code, 0);
});

test("a client that has left with an open call loses its connection", async (t) => {
  const accepted = Promise.withResolvers<Socket>();
  const session = (await start(t, {}, accepted.resolve))();
  const head = { ":method": "POST", ":path": REFLECT, "content-type": "application/grpc" };
  await once(session.request(head), "response");

  const closed = once(await accepted.promise, "close", { signal: AbortSignal.timeout(50_000) });
  session.destroy();
  await closed;
});

test("R4: a deadline of 30 days does not end a call", async (t) => {
  const admitted = Promise.withResolvers<void>();
  const open = await start(t, {
    admit() {
      admitted.resolve();
      return { name: "", role: "read" };
    },
  });
  // Timers fire in the order of their ends, so an overflowed one comes before this pause is over.
  const body = admitted.promise.then(() => pause(5, EMPTY));
  assert.equal((await call(open(), body, { "grpc-timeout": "720H" })).code, 0);
});
