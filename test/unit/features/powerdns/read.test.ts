// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Call } from "../../../../src/features/powerdns/call.ts";
import { reserveNames } from "../../../../src/features/powerdns/copies.ts";
import { exportZone } from "../../../../src/features/powerdns/read.ts";
import { createMemory } from "../../../../src/runtime/dataplane/memory.ts";
import { createPublisher, publish } from "../../../../src/runtime/dataplane/publisher.ts";
import { apexText, builtZone } from "../../../support/table/tables.ts";

test("an export of a large zone keeps its reservation only if it succeeds", () => {
  // With its apex, the zone has one name more than a zone that needs no reservation.
  const hosts = Array.from({ length: 60_000 }, (_, i) => `h${i} 60 A 192.0.2.1\n`);
  const zone = builtZone("example.org.", apexText() + hosts.join(""));
  const memory = createMemory(32);
  assert.ok("epoch" in publish(createPublisher(memory), { revision: 1, put: [zone] }));

  const exportWith = (zoneFile: () => Iterable<string>) =>
    exportZone({
      host: { memory },
      zones: { resource: () => ({ zone: "example.org.", role: "primary" }), zoneFile },
      request: { params: { id: "example.org." }, accept: "" },
    } as unknown as Call);
  // So many names are refused while any other reservation exists.
  const readHugeZone = () => reserveNames(5_000_000)();

  const reply = exportWith(() => []);
  assert.throws(readHugeZone, { status: 503 });
  reply.release!();
  assert.doesNotThrow(readHugeZone);

  const shortage = new Error("memory is short");
  const failToCopy = () => {
    throw shortage;
  };
  assert.throws(() => exportWith(failToCopy), shortage);
  assert.doesNotThrow(readHugeZone, "the failed export has kept its reservation");
});
