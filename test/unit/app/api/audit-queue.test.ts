// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { createAuditQueue } from "../../../../src/app/api/audit-queue.ts";
import { AUDIT_NAME, openAuditFile } from "../../../../src/runtime/telemetry/audit-file.ts";
import { createLog } from "../../../../src/runtime/telemetry/log.ts";
import { createFolder } from "../../../support/control.ts";
import { until } from "../../../support/daemon.ts";

test("entries that could not be written are retried in order, without a further change", async (t) => {
  const folder = join(createFolder(t).folder, "state");
  const log = createLog({ thread: "control", destination: { write: () => {} } });
  const queue = createAuditQueue(openAuditFile(folder), log);
  for (const who of ["first", "second"]) {
    queue.append({
      at: "",
      who,
      from: "",
      operation: "drain",
      parameters: {},
      status: 200,
      detail: "",
    });
  }

  // Neither refusals nor the changes of a weak token displace them meanwhile.
  const flood = { at: "", who: "", from: "", operation: "drain", parameters: {}, detail: "" };
  for (let i = 0; i <= 1000; i += 1) {
    queue.append({ ...flood, status: 403 });
    queue.append({ ...flood, status: 200, limited: true });
  }
  assert.notEqual(queue.failure(), null);
  mkdirSync(folder);
  await until("they are written", () => queue.failure() === null);
  const lines = readFileSync(join(folder, AUDIT_NAME), "utf8").trim().split("\n");
  assert.deepEqual(
    lines.map((line) => JSON.parse(line).who),
    ["first", "second"],
  );
});
