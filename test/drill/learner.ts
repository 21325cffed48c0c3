// SPDX-License-Identifier: Apache-2.0
/** A policy that learns. Browsers near London find San Jose faster than Amsterdam, and every server must follow them. */
import { ask, show } from "./dns.ts";
import { CALM } from "./endpoints.ts";
import type { Config } from "./model.ts";
import type { Objection } from "./patience.ts";
import { api, type Server } from "./server.ts";

const NAME = "learner.example.org";
const VIEWERS = Array.from({ length: 32 }, (_, i) => `10.3.${i}.0`);
const LATENCIES = [
  { pop: "ams", ms: 250 },
  { pop: "sjc", ms: 150 },
];

export function writeLearner({ learns }: Config) {
  const timers = { ttlSecs: 2, ttlDegradedSecs: 2, slowStartSecs: 0 };
  return learns ? { learner: { pool: "calm", learn: "on", ...timers } } : {};
}

/** Browsers go on reporting, so a server that has lost its figures gets new ones. */
export async function followsBrowsers(server: Server, config: Config): Promise<Objection> {
  const answer = await ask(server.host.v4, NAME, "A", VIEWERS[0]!);
  const what = `${server.name}: ${NAME} is ${show(answer)}`;
  if (!config.learns) return answer.rcode === "NXDOMAIN" ? null : `${what}, not NXDOMAIN`;
  if (show(answer) === CALM.sjc) return null;

  for (const client of answer.rcode === "NOERROR" ? VIEWERS : [])
    await api(server, "POST", `/api/v1/latencies?client=${client}`, { latencies: LATENCIES });
  return `${what}, not ${CALM.sjc}`;
}
