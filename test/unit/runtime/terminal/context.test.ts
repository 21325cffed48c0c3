// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { fault } from "../../../../src/base/common/faults.ts";
import { printDocument, refuse } from "../../../../src/runtime/terminal/context.ts";
import type { ColourOption } from "../../../../src/runtime/terminal/terminal.ts";
import { fakeActions, fakeTerminal } from "../../app/cli/fake.ts";

function contextOf(json: boolean, color: ColourOption) {
  return { actions: fakeActions(), terminal: fakeTerminal(), json, color };
}

test("a document is printed as text, coloured on request, or as JSON", () => {
  const printed = (json: boolean, color: ColourOption): string => {
    const context = contextOf(json, color);
    printDocument(context, { a: 1 }, ({ a }, colour) => `${a} ${colour}`);
    return context.terminal.output.out;
  };
  assert.equal(printed(false, "auto"), "1 false");
  assert.equal(printed(false, "always"), "1 true");
  assert.equal(printed(true, "always"), '{\n  "a": 1\n}\n');
});

test("a refusal goes to stderr after its faults, without control characters", () => {
  const context = contextOf(true, "never");
  const place = { file: "/etc/here/azimuth.yaml", line: 3, column: 5 };
  const faults = [fault("CONFIG_KEY_UNKNOWN", place, "zonse")];
  assert.equal(refuse(context, { error: "no \u001b[2Jtable", faults }), 1);
  const { out, err } = context.terminal.output;
  assert.equal(out, "");
  assert.match(err, /^azimuth\.yaml:3:5 error [\s\S]*\nazimuth: no .*table\n$/);
  assert.doesNotMatch(err, /\u001b/);
});
