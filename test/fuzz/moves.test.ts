// SPDX-License-Identifier: Apache-2.0
/** The figures that `what-if` computes from plans equal those that the kernel's answers to many clients give. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { findCases } from "../../src/reconciler/what-if/cases.ts";
import { groupClients } from "../../src/reconciler/what-if/clients.ts";
import { createCaseComparer } from "../../src/reconciler/what-if/compare.ts";
import { tryConfig } from "../../src/reconciler/what-if/trial.ts";
import { createFolder } from "../support/control.ts";
import { zoneText } from "../support/daemon.ts";
import { createPrng, nextRandom } from "../support/prng.ts";
import {
  createSections,
  drawPolicy,
  mapping,
  POPS,
  range,
} from "../support/steering/many-policies.ts";

const SEED = Number(process.env["SEED"] ?? 72);
const [REGIONS, POLICIES] = [12, 12];

/** 250 clients in each region give a share to about a percent. */
const CLIENTS = range(250 * REGIONS).map((i) => ({
  address: Uint8Array.of(10, i % REGIONS, i / REGIONS, 1),
  part: 1 / (250 * REGIONS),
}));
const TOLERANCE = 0.04;

function start(t, sections) {
  const { write } = createFolder(t);
  write("a.zone", zoneText(1));
  const node = { state: "state", limits: { tableMiB: 16 } };
  return tryConfig(write("azimuth.yaml", JSON.stringify({ node, ...sections }))).trial!;
}

function askAll(trials, names) {
  const shares = [new Map(), new Map()];
  let moved = 0;
  for (const { address, part } of CLIENTS) {
    const [old, next] = trials.map(({ select, compiled }, i) => {
      const ids = select(names[i], address, "A").endpoints;
      const { endpoints, at } = compiled.core.endpoints;
      for (const pop of ids.map((id) => endpoints[at.get(id)].pop.id))
        shares[i].set(pop, (shares[i].get(pop) ?? 0) + part / ids.length);
      return ids;
    });
    const longer = Math.max(old.length, next.length);
    if (longer > 0) moved += part * (1 - old.filter((id) => next.includes(id)).length / longer);
  }
  return { moved, shares };
}

const CHANGES = {
  "a new endpoint": ({ pools }) => {
    pools.pool0.endpoints.added = { pop: "pop2", v4: "198.51.100.1", weight: 300 };
  },
  "a POP less": ({ pools }) => {
    for (const { endpoints } of Object.values(pools)) {
      for (const id of Object.keys(endpoints))
        if (endpoints[id].pop === "pop1") delete endpoints[id];
    }
  },
  "more answers": ({ policies }) => {
    for (const policy of Object.values(policies)) policy.answers = 2;
  },
  "a policy with another id": ({ policies, zones }) => {
    policies.copy = policies.n0;
    zones["a.test"].steer.n0 = "copy";
  },
};

for (const [name, change] of Object.entries(CHANGES)) {
  test(`${name}: the plans predict the answers`, (t) => {
    const random = createPrng(SEED);
    const sections = createSections(POLICIES, REGIONS);
    sections.policies = mapping("n", POLICIES, (i) =>
      i === 0 ? { pool: "pool0" } : drawPolicy(random, true),
    );
    for (const pop of range(2 * POPS)) {
      const weight = 20 + (nextRandom(random) % 200);
      sections.pools.pool0.endpoints[`more${pop}`] = {
        pop: `pop${pop % POPS}`,
        v4: `203.0.113.${pop + 1}`,
        weight,
      };
    }
    const before = start(t, sections);
    change(sections);
    const trials = [before, start(t, sections)];

    const compare = createCaseComparer(trials.map(({ compiled }) => compiled.core));
    const locate = ({ address }) =>
      trials.map(({ select, names }) => select(names[0], address).region);
    const clients = groupClients(CLIENTS, locate);
    let mostMoved = 0;
    for (const compared of findCases(trials)) {
      const { moved, pops } = compare({ ...compared, types: ["A"] }, clients);
      const real = askAll(trials, compared.names);
      const pairs = pops.flatMap(({ pop, before: old, after }) => [
        [old, real.shares[0].get(pop) ?? 0],
        [after, real.shares[1].get(pop) ?? 0],
      ]);
      for (const [predicted, found] of [[moved, real.moved], ...pairs])
        assert.ok(
          Math.abs(predicted - found) < TOLERANCE,
          `${compared.owners}: ${predicted}, not ${found}`,
        );
      mostMoved = Math.max(mostMoved, moved);
    }
    assert.ok(mostMoved > 1.5 * TOLERANCE, `${mostMoved} moved`);
  });
}
