// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { createServices } from "../../../../src/reconciler/service-host/create-services.ts";
import {
  defineService,
  type Host,
  type ServiceDefinition,
} from "../../../../src/reconciler/service-host/service.ts";

function open(...definitions: readonly ServiceDefinition[]) {
  const services = createServices();
  services.open(definitions, { services } as Host);
  return services;
}

test("hooks are called in the order of the list, and their results are joined", () => {
  const calls: string[] = [];
  const named = (name: string) =>
    defineService(name, () => ({
      tick: () => void calls.push(name),
      warnings: () => [`${name} warns`],
      statusPart: () => ({ [name]: 1 }),
    }));
  const services = open(
    named("b"),
    defineService("without hooks", () => ({})),
    named("a"),
  );
  services.tick();
  assert.deepEqual(calls, ["b", "a"]);
  assert.deepEqual(services.warnings(), ["b warns", "a warns"]);
  assert.deepEqual(services.statusPart(), { a: 1, b: 1 });
  assert.deepEqual(services.metrics(), []);
});

test("a service can use those before it in the list, and no later one", () => {
  const first = defineService("first", () => ({ warnings: () => ["low"] }));
  const second = defineService("second", ({ services }) => services.get(first));
  assert.deepEqual(open(first, second).get(second).warnings(), ["low"]);
  assert.throws(() => open(second, first), /the service first does not exist yet/);
});

test("close waits for every service", async () => {
  const closed: string[] = [];
  const slow = defineService("slow", () => ({
    close: async () => void closed.push(await turn("slow")),
  }));
  await open(
    slow,
    defineService("quick", () => ({ close: () => void closed.push("quick") })),
  ).close();
  assert.deepEqual(closed, ["quick", "slow"]);
});
