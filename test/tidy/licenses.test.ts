// SPDX-License-Identifier: Apache-2.0
/** The compiled program carries packages of others: their licences go along, and allow it. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { LAUNCHER } from "../support/program.ts";

const ALLOWED = new Set(["MIT", "ISC", "BSD-2-Clause", "BSD-3-Clause", "Apache-2.0", "0BSD"]);

test("every package in the compiled program is named with a licence that allows it", () => {
  const file = join(dirname(LAUNCHER), "../dist/THIRD-PARTY-LICENSES.txt");
  const rule = `\n${"-".repeat(80)}\n\n`;
  const parts = readFileSync(file, "utf8").split(rule);
  const licenses = new Map(
    parts.map((part) => {
      const [, name, license] = /^(\S+) \S+ \((.+)\)\n\n\S/.exec(part) ?? assert.fail(part);
      return [name, license];
    }),
  );
  for (const name of ["@grpc/grpc-js", "fastify", "protobufjs", "preact", "uplot", "yaml", "zod"])
    assert.ok(licenses.has(name), name);
  const refused = [...licenses].filter(([, license]) => !ALLOWED.has(license!));
  assert.deepEqual(refused, []);
});
