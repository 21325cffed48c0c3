// SPDX-License-Identifier: Apache-2.0
/** The tests of HTTP probes and of requests for load once more, on a Node.js without its private modules. */
import { mock } from "node:test";

const { getBuiltinModule } = process;
mock.method(process, "getBuiltinModule", (id: string) =>
  /^(node:)?_/.test(id) ? undefined : getBuiltinModule(id),
);

await import("../../unit/steering/plugins/http-line.test.ts");
await import("../../unit/steering/plugins/probe-http/run.test.ts");
await import("../../unit/steering/plugins/load-http/run.test.ts");
