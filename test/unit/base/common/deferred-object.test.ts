// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import * as z from "zod";
import {
  deferLooseObject,
  deferStrictObject,
} from "../../../../src/base/common/deferred-object.ts";

const makeFields = () => ({ name: z.string().describe("A name."), port: z.int().default(53) });

test("fields are made once, at the first use of the schema or of one derived from it", (t) => {
  const make = t.mock.fn(makeFields);
  const schema = deferStrictObject(make);
  const described = schema.describe("A server.").refine(({ port }) => port > 0);
  const parent = z.strictObject({ server: described.optional(), servers: z.array(schema) });
  assert.equal(make.mock.callCount(), 0);

  parent.parse({ server: { name: "a" }, servers: [{ name: "b" }] });
  assert.equal(make.mock.callCount(), 1);
  assert.equal(described.shape.name, schema.shape.name);
});

test("results, errors and descriptions equal those of zod's own objects", () => {
  const pairs: [z.ZodObject, z.ZodObject][] = [
    [deferStrictObject(makeFields), z.strictObject(makeFields())],
    [deferLooseObject(makeFields), z.looseObject(makeFields())],
    [deferStrictObject(makeFields).partial(), z.strictObject(makeFields()).partial()],
  ];
  for (const [deferred, plain] of pairs) {
    for (const value of [{ name: "a" }, { name: "a", other: 1 }, { port: "x" }, {}, null]) {
      const [found, expected] = [deferred.safeParse(value), plain.safeParse(value)];
      assert.deepEqual([found.data, found.error?.issues], [expected.data, expected.error?.issues]);
    }
    assert.deepEqual(z.toJSONSchema(deferred), z.toJSONSchema(plain));
  }
});

test("loading the control thread and the API makes few schemas", () => {
  const script = `
    let count = 0;
    globalThis.__zod_globalConfig = { postProcessor: () => void (count += 1) };
    await import("${import.meta.resolve("../../../../workers/control/run.ts")}");
    await import("${import.meta.resolve("../../../../src/app/api/server.ts")}");
    console.log(String(count));`;
  const count = Number(execFileSync(process.execPath, ["-e", script]));
  assert.ok(count > 0 && count < 2500, `${count}; if none is deferred, there are 5,500`);
});
