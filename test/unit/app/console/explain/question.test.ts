// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  findFieldOfParameter,
  queryToQuestionForm,
  questionFormToParameters,
} from "../../../../../src/app/console/explain/question.ts";

const typed = (client: string, resolver = "") => ({
  ...queryToQuestionForm(new URLSearchParams("name=a")),
  client,
  resolver,
});

test("the client is an address, a subnet or a region", () => {
  for (const [client, resolver, wanted] of [
    ["192.0.2.1", "", "192.0.2.1||"],
    [" 2001:db8::1 ", "", "2001:db8::1||"],
    ["192.0.2.77/26", "", "|192.0.2.64/26|"],
    ["192.0.2.77", "::1", "::1|192.0.2.0/24|"],
    ["2001:db8:1:2ff::1", "::1", "::1|2001:db8:1:200::/56|"],
    ["192.0.2", "", "192.0.2||"],
    ["SA/BR", "", "||SA/BR"],
    ["DE", "::1", "||DE"],
  ] as const) {
    const parameters = questionFormToParameters(typed(client, resolver));
    assert.equal([parameters.client, parameters.subnet, parameters.region].join("|"), wanted);
    assert.deepEqual(
      questionFormToParameters(queryToQuestionForm(new URLSearchParams(parameters))),
      parameters,
      client,
    );
  }
});

test("an error about a parameter is shown at its input field", () => {
  const fields = (one: ReturnType<typeof typed>) =>
    ["client", "subnet"].map((name) =>
      findFieldOfParameter(name, questionFormToParameters(one), one),
    );
  assert.deepEqual(fields(typed("1.2")), ["client", "client"]);
  assert.deepEqual(fields(typed("1.2/8", "x")), ["resolver", "client"]);
  assert.deepEqual(fields(typed("", "x")), ["resolver", "client"]);
});
