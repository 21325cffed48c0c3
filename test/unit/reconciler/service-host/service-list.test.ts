// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { getCluster } from "../../../../src/cluster/access.ts";
import {
  createServices,
  loadNeededServices,
} from "../../../../src/reconciler/service-host/create-services.ts";
import {
  defineService,
  type Host,
  type LateService,
  type Service,
  type ServiceEntry,
  type Services,
} from "../../../../src/reconciler/service-host/service.ts";
import { NOTHING_DESIRED } from "../../../../src/steering/planning/state.ts";

function open(...entries: readonly ServiceEntry[]): Services {
  const services = createServices();
  services.open(entries, { services } as Host);
  return services;
}

/** A service for steering, whose file arrives a turn after it was asked for. */
const late = (name: string, create: (host: Host) => Service): LateService => ({
  name,
  isNeeded: ({ hasSteering }) => hasSteering,
  load: () => turn(defineService(name, create)),
});

function configure(services: Services, pops: number): void {
  const state = { ...NOTHING_DESIRED, pops: Array(pops).fill({}) };
  services.configured({ node: {} } as never, state);
}

/** Records each call of a hook. */
const recordInto = (calls: string[]) => (): Service => ({
  configured: (_, { pops }) => void calls.push(`${pops.length} POPs`),
  confirmed: () => void calls.push("confirmed"),
  tick: () => void calls.push("tick"),
  onCommand: () => void calls.push("command"),
  onProbes: () => void calls.push("probes"),
  onTransfer: () => void calls.push("transfer"),
  onTransition: () => void calls.push("transition"),
  onStore: () => void calls.push("store"),
  stopping: () => void calls.push("stopping"),
});

test("a late service gets each event once, from the configuration that needs it on", async () => {
  const calls: string[] = [];
  const services = open(late("a", recordInto(calls)));
  configure(services, 0);
  services.tick();
  await turn();
  await turn();
  assert.deepEqual(calls, []);

  configure(services, 1);
  services.onCommand({} as never);
  services.onProbes({} as never);
  services.onTransfer({} as never);
  services.onTransition({} as never);
  services.confirmed();
  configure(services, 2);
  services.tick();
  await services.loadAll();
  services.onStore(null);
  services.stopping();
  const early = ["1 POPs", "command", "probes", "transfer", "transition", "confirmed", "2 POPs"];
  assert.deepEqual(calls, [...early, "tick", "store", "stopping"]);
});

test("after loadAll a late service has the configuration, and reports from its place in the list", async () => {
  const calls: string[] = [];
  const reporter = (name: string) => (): Service => ({
    configured: () => void calls.push(name),
    metrics: () => [name as never],
    symptoms: () => [name as never],
    zoneTrouble: () => ({ severity: "error", text: name }),
  });
  const services = open(late("a", reporter("a")), defineService("b", reporter("b")));
  configure(services, 0);
  assert.equal(services.zoneTrouble("example.")?.text, "b");

  await services.loadAll();
  assert.deepEqual(calls, ["b", "a"]);
  assert.deepEqual(services.metrics(), ["a", "b"]);
  assert.deepEqual(await services.symptoms(), [["a"], ["b"]]);
  assert.equal(services.zoneTrouble("example.")?.text, "a");
});

test("a service that could not be loaded is tried again", async () => {
  const service = late("a", () => ({ warnings: () => ["loaded"] }));
  let failures = 1;
  const load = () => (failures-- > 0 ? Promise.reject(new Error("no file")) : service.load());
  const services = open({ ...service, load });
  await assert.rejects(services.loadAll(), /no file/);
  await services.loadAll();
  assert.deepEqual(services.warnings(), ["loaded"]);
});

test("no service is created after the stop has begun", async () => {
  const services = open(late("a", () => assert.fail("it was created")));
  const loading = services.loadAll();
  services.stopping();
  await loading;
});

test("with a cluster or a collector of metrics, all services exist from the start", async () => {
  const isLoaded = async (node: object) => {
    const uses = { node: node as never, hasSteering: false };
    const [entry] = await loadNeededServices([late("a", () => ({}))], uses);
    return "create" in entry!;
  };
  assert.equal(await isLoaded({ cluster: null, otlp: null }), false);
  assert.equal(await isLoaded({ cluster: {}, otlp: null }), true);
  assert.equal(await isLoaded({ cluster: null, otlp: {} }), true);
});

test("a single server leads without the service of the cluster", () => {
  assert.equal(getCluster(open(late("cluster", () => ({})))).role(), "leader");
});
