// SPDX-License-Identifier: Apache-2.0
/** A path of the API is written in the row of its route. Its clients use `apiCall`. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { codeOf, read, sources } from "./tree.ts";

/** Files and folders that may spell a path, besides the rows of routes. */
const EXCEPTIONS: Readonly<Record<string, string>> = {
  "src/base/common/api.ts": "the OpenAPI description is no operation",
  "src/features/import/powerdns/": "the API of PowerDNS",
  "src/features/powerdns/": "the API of PowerDNS",
  "src/runtime/powerdns/": "the API of PowerDNS",
};

/** A path after a space is a part of a message. */
const SPELLED_PATH = /(?<! )\\?\/api\\?\/v1/;

const spelling = sources().filter((path) => SPELLED_PATH.test(codeOf(read(path), true)));

test("only routes spell a path of the API", () => {
  const isExcepted = (path: string) => Object.keys(EXCEPTIONS).some((at) => path.startsWith(at));
  assert.deepEqual(
    spelling.filter((path) => !path.endsWith("routes.ts") && !isExcepted(path)),
    [],
  );
});

test("each exception is needed", () => {
  const isNeeded = (at: string) => spelling.some((path) => path.startsWith(at));
  assert.deepEqual(
    Object.keys(EXCEPTIONS).filter((at) => !isNeeded(at)),
    [],
  );
});
