// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { Class, Type } from "../../../../src/dns/protocol/iana.ts";
import { nameFromText } from "../../../../src/dns/protocol/names.ts";
import { createUpstreams } from "../../../../src/features/resolve/upstreams.ts";
import type { TransferReport } from "../../../../src/runtime/dataplane/transfer-link.ts";
import type { TransferWanted } from "../../../../src/runtime/dataplane/transfer-wanted.ts";
import { firstAnswer } from "../../../../src/runtime/net/upstream.ts";
import type { Log } from "../../../../src/runtime/telemetry/log.ts";
import type { UpstreamStatus } from "../../../../src/state/documents/upstreams.ts";
import { addressAnswer, startUpstream } from "../../../support/peers/upstreams.ts";
import { freePort } from "../../../support/ports.ts";
import { NO_TRANSFER } from "../../../support/zones/no-transfer.ts";

const OWN = { apex: "corp.example.", file: "", transfer: NO_TRANSFER, steered: false };
const QUERY = {
  ...{ name: nameFromText("a.corp.example.")!, type: Type.A, class: Class.IN },
  ...{ dnssecOk: false, cd: false },
};

test("a failing resolver is avoided after five queries, and reported", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const gone = { host: "127.0.0.1", port: await freePort() };
  const good = await startUpstream(t, addressAnswer(1));
  const forward = { upstreams: [gone, good], allow: [] };
  const zone = { ...OWN, flattened: [], forward };
  const wanted: TransferWanted = { keys: [], remotes: [], zones: [zone] };
  const reports: TransferReport[] = [];
  const report = (one: TransferReport) => void reports.push(one);
  const warnings: unknown[] = [];
  const log = { info: () => {}, warn: (one: unknown) => warnings.push(one) } as unknown as Log;
  let changes = 0;
  const upstreams = createUpstreams({ wanted: () => wanted, report, log }, () => {
    changes += 1;
  });
  for (let i = 0; i < 7; i += 1) {
    assert.equal((await firstAnswer(upstreams(forward), QUERY))?.answers.length, 1);
  }
  t.mock.timers.tick(10_000);
  assert.equal(changes, 1);
  const upstream = `127.0.0.1:${gone.port}`;
  assert.deepEqual(warnings, [{ upstream, reason: "it did not answer" }]);
  const [said] = reports as { list: readonly UpstreamStatus[] }[];
  assert.deepEqual(
    said!.list.map(({ state, answered, failed }) => [state, answered, failed]),
    [
      ["open", 0, 5],
      ["closed", 7, 0],
    ],
  );
  assert.equal(await firstAnswer(upstreams({ ...forward, upstreams: [gone] }), QUERY), null);
});
