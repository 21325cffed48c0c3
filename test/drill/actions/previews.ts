// SPDX-License-Identifier: Apache-2.0
/** D11: changes that are previewed, made and taken back. Clients must move as the preview has said, or not at all. */
import { SILENT } from "../endpoints.ts";
import { eventually, type Objection } from "../patience.ts";
import { REGIONS, readDocument, readServed, type Served, showServed } from "../reported.ts";
import type { Row } from "../row.ts";
import { api, type Server } from "../server.ts";
import { deciders, running, type World } from "../world.ts";

interface Change {
  readonly make: readonly [method: string, path: string, body?: object];
  readonly takeBack: readonly [method: string, path: string];
  /** Whether the server knows all that follows from it. */
  isSettled?(server: Server): Promise<boolean>;
}

interface Move {
  readonly policy: string;
  readonly regions: readonly { readonly region: string }[];
  readonly to: readonly { readonly pop: string }[];
}

function compareMoves(
  moves: readonly Move[],
  before: readonly Served[],
  after: readonly Served[],
): Objection {
  for (const [i, { policy, near, family, pops }] of after.entries()) {
    const move = moves.find(
      (own) => own.policy === policy && own.regions.some(({ region }) => region === REGIONS[near]),
    );
    const said = move?.to.map(({ pop }) => pop).sort() ?? before[i]!.pops;
    if (family === "A" && said.join() !== pops.join())
      return `the clients of ${policy} near ${near} were to get ${said}, and get ${pops}`;
  }
  return null;
}

async function tryOnce(world: World, server: Server, change: Change): Promise<Objection> {
  const [method, path, body] = change.make;
  const before = await readServed(server);
  const preview = await readDocument(server, method, `${path}&dryRun=true`, body);
  if (before === null || !preview?.impact) return `${server.name} gives no preview of ${path}`;

  try {
    const made = await readDocument(server, method, path, body);
    if (made === null) return `${server.name} refuses ${path}`;
    const unreachable = made.absent?.filter((name) => !made.late?.includes(name)) ?? [];
    if (unreachable.length > 0) return `${unreachable} is called unreachable`;

    await eventually("D3", "a new machine gets a verdict", async () =>
      (await (change.isSettled?.(server) ?? true)) ? null : `${server.name} has none`,
    );
    const after = await readServed(server);
    world.note(`${path}: ${showServed(before)} → ${showServed(after)}`);
    return after === null ? "no answers" : compareMoves(preview.impact.moves, before, after);
  } finally {
    await eventually("D2", "a change can be taken back", async () => {
      const [undoMethod, undoPath] = change.takeBack;
      const { status, text } = await api(server, undoMethod, `/api/v1/${undoPath}`);
      return [200, 404].includes(status) ? null : text;
    });
  }
}

/** A probe result between preview and change spoils one try. Only a false preview spoils all. */
function createAction(name: string, changes: readonly Change[]): Row {
  return {
    name,
    async run(world, dice) {
      const isCalm = world.broken.size === 0 && running(world).length === world.servers.length;
      if (!isCalm || world.typos.size > 0) return false;

      const [server, change] = [dice.pick(deciders(world)), dice.pick(changes)];
      await eventually("D11", "a preview is true", () => tryOnce(world, server, change));
      return true;
    },
  };
}

const DRAINS = ["guarded/fra1", "guarded/iad1", "neighbour/fra", "neighbour/ams"].map(
  (subject): Change => ({
    make: ["POST", `forced/drain?subject=${subject}&force=true`],
    takeBack: ["POST", `forced/undrain?subject=${subject}`],
  }),
);

/** The first could empty its pool. The second would get clients, if it ran. */
const ADDITIONS = Object.entries({ guarded: "fra", neighbour: "iad" }).map(
  ([pool, pop]): Change => {
    const path = `resources/endpoints/${pool}/new?force=true`;
    return {
      make: ["PUT", path, { value: { pop, v4: SILENT, probes: ["web"] } }],
      takeBack: ["DELETE", path],
      async isSettled(server) {
        const endpoints = await readDocument(server, "GET", `endpoints?find=${pool}/new`);
        return endpoints?.some(({ probed, status }) => (probed ?? status) === "down") === true;
      },
    };
  },
);

export const previewActions: readonly Row[] = [
  createAction("preview a drain", DRAINS),
  createAction("preview a machine that does not run", ADDITIONS),
];
