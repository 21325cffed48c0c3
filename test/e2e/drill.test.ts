// SPDX-License-Identifier: Apache-2.0
/**
 * A short drill. Its steps are written down, because a seed draws others with each new row.
 * `npm run drill` plays many more worlds.
 */
import { planOf, testPlans } from "../drill/test-plans.ts";

const single = planOf({ kind: "single", listensEverywhere: true, hasManyZones: true }, [
  ["resolver fails", "answer an ACME challenge", "edit several times", "create a zone"],
  ["log not read", "edit a zone on the primaries", "put a record by API", "set an address by API"],
]);
const cluster = planOf({ kind: "raft", log: "file", hasStrategies: true, ttl: 604_800 }, [
  [
    "stage a change that loses IPv6",
    "secondary fails",
    "drain and undrain",
    "primary is behind",
    "put a record by API",
  ],
  ["migration", "put a record by API"],
]);

testPlans([
  ["the promises hold on a single server", single],
  ["the promises hold in a cluster", cluster],
]);
