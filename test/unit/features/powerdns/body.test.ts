// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { BODY_MAX, withBody } from "../../../../src/features/powerdns/body.ts";

const MIB = Buffer.alloc(1024 * 1024);
const sizeOf = async (octets: Buffer): Promise<number> => octets.length;

async function* upload(mebibytes: number, end = async () => {}): AsyncGenerator<Uint8Array> {
  for (let i = 0; i < mebibytes; i += 1) yield MIB;
  await end();
}

test("a body over the limit is read to its end and refused", async () => {
  let isRead = false;
  const body = upload(BODY_MAX / MIB.length + 2, async () => {
    isRead = true;
  });
  await assert.rejects(withBody(body, sizeOf), { status: 413 });
  assert.ok(isRead);
});

test("large bodies share a limit, which blocks no small body and is released on failure", async () => {
  const cut = Promise.withResolvers<void>();
  const stalled = [1, 2, 3, 4].map(() =>
    withBody(
      upload(16, () => cut.promise),
      sizeOf,
    ),
  );
  await new Promise(setImmediate);
  await assert.rejects(withBody(upload(1), sizeOf), { status: 503 });
  const small = (async function* () {
    yield Buffer.from("{}");
  })();
  assert.equal(await withBody(small, sizeOf), 2);
  cut.reject(new Error("reset"));
  await Promise.all(stalled.map((one) => assert.rejects(one, { status: 400 })));
  assert.equal(await withBody(upload(1), sizeOf), MIB.length);
});

test("a stalled body times out", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const reading = withBody(
    upload(0, () => new Promise(() => {})),
    sizeOf,
  );
  t.mock.timers.runAll();
  await assert.rejects(reading, { status: 408 });
});
