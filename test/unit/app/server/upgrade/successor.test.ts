// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { startSuccessor } from "../../../../../src/app/server/upgrade/successor.ts";
import { createFolder } from "../../../../support/control.ts";

test("time spent by the old program does not count against the timeout of the new one", async (t) => {
  const { write } = createFolder(t);
  const program = write(
    "next.mjs",
    `import { Socket } from "node:net";
     const old = new Socket({ fd: 3 });
     old.write('{"kind":"prepared","version":"9.9.9"}\\n');
     old.on("data", () => old.write('{"kind":"serving"}\\n'));
     old.on("end", () => process.exit());`,
  );
  let now = 0;
  t.mock.method(performance, "now", () => now);
  const successor = startSuccessor("azimuth.yaml", { program, node: null, waitMs: 60_000 }, []);
  t.after(() => successor.end());
  assert.equal((await successor.receive("prepared")).version, "9.9.9");
  now += 100_000;
  await successor.link.send({ kind: "yours", counts: {} });
  assert.equal((await successor.receive("serving")).kind, "serving");
});
