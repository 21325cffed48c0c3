// SPDX-License-Identifier: Apache-2.0
/** D9: what the console asks for is answered in every trouble, and its list of troubles is true. */
import { Broken, eventually, forAll } from "./patience.ts";
import { api, type Server } from "./server.ts";
import type { World } from "./world.ts";

const REQUESTS = [
  ...["GET troubles", "GET traffic?span=day", "GET busiest", "GET pops", "GET steering/pools"],
  ...["GET steering/policies", "GET endpoints?order=trouble&limit=50", "GET zone-search?find=ex"],
  ...["GET zones/example.org/search?find=w", "GET zones/example.org/transfers"],
  "POST forced/drain?subject=fra&dryRun=true&force=true",
  ...["GET troubles?scope=cluster", "GET traffic?scope=cluster", "GET policies?scope=cluster"],
];

/** Null for a program that has no such list. */
async function troublesOf(server: Server): Promise<{ id: string; kind: string }[] | null> {
  const { status, text } = await api(server, "GET", "/api/v1/troubles");
  if (status === 404) return null;
  return status === 200 ? JSON.parse(text).troubles : [{ id: `${status} ${text}`, kind: "other" }];
}

export async function consoleDuringTroubles(world: World, servers: Server[]): Promise<void> {
  const asked = servers.filter(({ name }) => !world.broken.has(`${name} descriptors`));
  await eventually("D9", "the console gets its data", () =>
    forAll(asked, (server) =>
      forAll(REQUESTS, async (request) => {
        const [method, path] = request.split(" ");
        const { status, text } = await api(server, method!, `/api/v1/${path}`);
        const words = `${server.name}: ${request}: ${status} ${text}`;
        if (status === 500) throw new Broken("D9", "no request of the console fails", words);
        return status === 0 ? words : null;
      }),
    ),
  );
  await eventually("D9", "a server that warns has a trouble", () =>
    forAll(asked, async (server) => {
      const { status, text } = await api(server, "GET", "/readyz");
      if (status === 0) return text;
      const isWell = status === 200 && (JSON.parse(text).warnings ?? []).length === 0;
      return isWell || (await troublesOf(server))?.length !== 0 ? null : `${server.name}: ${text}`;
    }),
  );
}

/** What cannot be left when all troubles have ended. */
const PASSING =
  /^(not-ready|no-leader|not-following|server-(unreachable|refuses|behind|differs)|disk|configuration-refused|other)$/;

export function noFalseAlarm({ servers }: World): Promise<void> {
  return eventually("D9", "troubles that have ended are not listed", () =>
    forAll(servers, async (server) => {
      const left = (await troublesOf(server))?.filter(({ kind }) => PASSING.test(kind)) ?? [];
      return left.length === 0 ? null : `${server.name}: ${JSON.stringify(left)}`;
    }),
  );
}
