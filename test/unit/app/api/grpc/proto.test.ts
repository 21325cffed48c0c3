// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { buildProtoFile } from "../../../../../src/app/api/grpc/proto.ts";
import { formatProtoFile } from "../../../../../src/app/api/grpc/proto-text.ts";
import { routes } from "../../../../../src/app/api/routes.ts";

test("each route without a file is a method, and no two fields of a message have the same number", () => {
  const { messages, methods } = buildProtoFile();
  assert.deepEqual(
    methods.map(({ row }) => row.id),
    routes.filter(({ upload }) => upload === undefined).map(({ id }) => id),
  );
  assert.equal(new Set(messages.map(({ name }) => name)).size, messages.length);
  for (const { name, fields } of messages) {
    const numbers = fields.map(({ number }) => number);
    assert.equal(new Set(numbers).size, fields.length, name);
    assert.ok(!numbers.includes(0), `${name} has a field without a number: npm run gen`);
  }
});

test("a field keeps its number when others come before it", () => {
  const moved = buildProtoFile((_, names) => ["gone", ...names.toReversed()]);
  const zone = moved.messages.find(({ name }) => name === "GetZoneRequest")!;
  assert.deepEqual(
    zone.fields.map(({ name, number }) => [name, number]),
    [
      ["steeredMax", 2],
      ["zone", 3],
    ],
  );
});

test("a message named like a method is fully qualified, so that compilers do not confuse them", () => {
  const text = formatProtoFile(buildProtoFile());
  const methods = new Set([...text.matchAll(/rpc (\w+)/g)].map(([, name]) => name));
  const types = [...text.matchAll(/(?:\(|stream )([\w.]+)\)/g)].map(([, name]) => name!);
  assert.ok(types.includes(".azimuth.v1.Upgrade"));
  assert.deepEqual(
    types.filter((name) => methods.has(name)),
    [],
  );
});
