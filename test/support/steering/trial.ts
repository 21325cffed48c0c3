// SPDX-License-Identifier: Apache-2.0
/** Configurations for the tests of what-if and test: three POPs with capacities, and a database. */
import type { TestContext } from "node:test";
import { createFolder } from "../control.ts";

export const TRIAL_CONFIG = `
node: { state: state }
pops:
  fra: { latitude: 50, longitude: 8 }
  lhr: { latitude: 51, longitude: 0 }
  iad: { latitude: 39, longitude: -77 }
loads:
  agent: { load: requests }
pools:
  web:
    load: agent
    endpoints:
      fra1: { pop: fra, v4: 192.0.2.1, capacity: 4000 }
      lhr1: { pop: lhr, v4: 192.0.2.2, capacity: 4000 }
      iad1: { pop: iad, v4: 198.51.100.1, capacity: 6000 }
maps:
  world: { country: country.mmdb, default: EU/DE }
policies:
  nearest: { pool: web }
zones:
  example.org: { file: example.org.zone, steer: { www: nearest, api: nearest } }
  plain.example: { file: plain.example.zone }
`;

/** Half of the database's addresses are in the United States, half in Germany. */
export function trialFolder(t: TestContext) {
  const made = createFolder(t);
  made.write("azimuth.yaml", TRIAL_CONFIG);
  return made;
}
