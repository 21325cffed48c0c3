// SPDX-License-Identifier: Apache-2.0
/**
 * Three names whose answers show all that serves, so that reports can be compared with them. `watched` has the
 * machines of www. `guarded` has them too, and leaves them for a spare pool as soon as one is out.
 * `neighbour` shares their POP, and never fails.
 */
import { ask } from "./dns.ts";
import { CALM, NEIGHBOUR, SILENT } from "./endpoints.ts";
import { addressOf, CLIENTS, type Family, MACHINES, ownerOf, POPS } from "./model.ts";
import { api, type Server } from "./server.ts";

export const REPORTED = ["watched", "guarded", "neighbour"] as const;
export type Reported = (typeof REPORTED)[number];

/** The regions of the map that have `CLIENTS`. */
export const REGIONS = { fra: "net/europe", iad: "net/america" };

export const nameOf = (policy: Reported): string => `${policy}.example.org.`;

export function writeReported() {
  const settings = { picker: "all", ttlSecs: 2, ttlDegradedSecs: 2, slowStartSecs: 0 };
  const guarded = MACHINES.map((machine) => {
    return [machine.id, { pop: machine.pop, v4: addressOf(machine, "A", 0) }];
  });
  const neighbours = Object.entries(NEIGHBOUR).map(([pop, v4]) => [pop, { pop, v4 }]);
  return {
    pools: {
      guarded: { probes: ["web"], minUpRatio: 0.9, endpoints: Object.fromEntries(guarded) },
      neighbour: { endpoints: Object.fromEntries(neighbours) },
      spare: { endpoints: { ams: { pop: "ams", v4: CALM.ams } } },
    },
    policies: {
      watched: { pool: "www", ...settings },
      guarded: { pools: ["guarded", "spare"], ...settings },
      neighbour: { pool: "neighbour", ...settings },
    },
  };
}

export interface Served {
  readonly policy: Reported;
  readonly near: (typeof POPS)[number];
  readonly family: Family;
  readonly addresses: readonly string[];
  /** Of these addresses, sorted. */
  readonly pops: readonly string[];
}

const OTHER_POPS = {
  [NEIGHBOUR.fra]: "fra",
  [NEIGHBOUR.ams]: "ams",
  [CALM.ams]: "ams",
  [SILENT]: "silent",
};

function findPop(address: string): string {
  const id = ownerOf(address)?.split(" ")[0];
  return OTHER_POPS[address] ?? MACHINES.find((machine) => machine.id === id)!.pop;
}

/** What clients near each POP get. Null if the server does not answer for these names. */
export async function readServed({ host }: Server): Promise<Served[] | null> {
  const questions = POPS.flatMap((near) => [
    ...REPORTED.map((policy) => ({ policy, near, family: "A" as Family })),
    { policy: "watched" as Reported, near, family: "AAAA" as Family },
  ]);
  const answers = await Promise.all(
    questions.map(({ policy, near, family }) =>
      ask(host.v4, nameOf(policy), family, CLIENTS[near]),
    ),
  );
  if (answers.some(({ rcode }) => rcode !== "NOERROR")) return null;

  return questions.map((question, i) => {
    const addresses = answers[i]!.values;
    return { ...question, addresses, pops: [...new Set(addresses.map(findPop))].sort() };
  });
}

export const showServed = (served: readonly Served[] | null): string =>
  served?.map(({ policy, near, addresses }) => `${policy} near ${near}: ${addresses}`).join("; ") ??
  "no answers";

/** Null unless the request succeeds. */
export async function readDocument(server: Server, method: string, path: string, body?: object) {
  const { status, text } = await api(server, method, `/api/v1/${path}`, body);
  return status >= 200 && status < 300 ? JSON.parse(text) : null;
}
