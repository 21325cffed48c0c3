// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import {
  credentials,
  makeClientConstructor,
  type ServiceDefinition,
  type ServiceError,
  status,
} from "@grpc/grpc-js";
import { loadSync } from "@grpc/proto-loader";
import { LARGE_BODY_SIZE } from "../../../src/app/api/request-budget.ts";
import { SLOTS } from "../../../src/base/system/budget/ledger.ts";
import { createSite, startProcess } from "../../support/daemon.ts";
import { addressLines } from "../../support/memory/large-inputs.ts";

const PROTO = join(import.meta.dirname, "../../../docs/reference/gen/azimuth.proto");

test("large gRPC messages release their turn, whether they are accepted or refused", async (t) => {
  const node = { log: { level: "info" }, apiAccess: { loopbackRole: "operate" } };
  const site = createSite(t, { node, zones: {} });
  const server = await startProcess(site);
  const service = loadSync(PROTO)["azimuth.v1.Azimuth"] as ServiceDefinition;
  const Client = makeClientConstructor(service, "Azimuth");
  const client = new Client(new URL(server.url).host, credentials.createInsecure());
  t.after(() => client.close());

  const text = `@ 60 SOA ns.invalid. a.invalid. 1 1 1 1 1\n@ NS ns.invalid.\n${addressLines(1500)}`;
  assert.ok(text.length > LARGE_BODY_SIZE);
  const create = (zone: string) =>
    new Promise((resolve) =>
      client["CreateZone"]!({ zone, text }, (error: ServiceError | null) =>
        resolve(error?.code ?? status.OK),
      ),
    );

  for (let i = 0; i <= SLOTS.intake[1] - SLOTS.intake[0]; i++) {
    assert.equal(await create(`z${i}.example`), status.OK);
    assert.equal(await create("no name.."), status.INVALID_ARGUMENT);
  }
});
