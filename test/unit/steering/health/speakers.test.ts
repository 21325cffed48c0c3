// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import {
  type AgreedTrack,
  agreeOnTracks,
  listTargets,
} from "../../../../src/steering/health/agree.ts";
import { computePlaceStatuses, listSpeakers } from "../../../../src/steering/health/speakers.ts";
import { newTrack, type Track } from "../../../../src/steering/health/track.ts";
import type { VantageReport } from "../../../../src/steering/health/types.ts";
import "../../../support/seeded.ts";

const { digest } = listTargets(["a"]);

/** A server with its vote: `u`, `d` or `-`. */
interface Server {
  readonly name: string;
  readonly vote: string;
  /** Of its targets, if they are others. */
  readonly digest?: string;
  readonly speaksFor?: readonly string[];
}

const server = (name: string, vote: string, ...speaksFor: readonly string[]): Server => {
  return { name, vote, ...(speaksFor.length > 0 && { speaksFor }) };
};

/** What the first of them makes of it; `count` is the size of the cluster. */
function agree(
  [own, ...others]: readonly Server[],
  count = others.length + 1,
  before: ReadonlyMap<string, AgreedTrack> = new Map(),
) {
  const status = ({ u: "up", d: "down" } as const)[own!.vote] ?? "unknown";
  const track: Track = { ...newTrack(0), status, fallen: status === "down" };
  const reports = others.map(({ vote, ...rest }): VantageReport => {
    return { digest, statuses: vote, ...rest };
  });
  const { vote: _, ...about } = own!;
  const vantages = { servers: count, reports, ...about };
  return agreeOnTracks(listTargets(["a"]), new Map([["a", track]]), vantages, before, 1);
}

const shown = (agreed: ReturnType<typeof agree>) => {
  const { track, places = {} } = agreed.get("a")!;
  const by = Object.entries(places).map(([place, { status, servers }]) => [
    place,
    `${status}: ${servers.join()}`,
  ]);
  return [track.status, Object.fromEntries(by)];
};

test("V1: a server speaks for what its paths contain, and without paths for all regions", () => {
  const reports = [["EU/DE"], undefined, ["NA"]].map((speaksFor) => {
    return { digest, statuses: "u", ...(speaksFor && { speaksFor }) };
  });
  assert.deepEqual(listSpeakers({ servers: 4, reports, speaksFor: ["EU"] }), [
    { place: "EU", servers: [0, 2] },
    { place: "EU/DE", servers: [0, 1, 2] },
    { place: "NA", servers: [2, 3] },
    { place: "default", servers: [2] },
  ]);
  const released = [{ digest, statuses: "u" }];
  assert.deepEqual(listSpeakers({ servers: 2, reports: released }), []);
});

test("the servers of a region decide for it, and all servers decide for the other regions", () => {
  const others = [server("c", "u", "NA"), server("d", "u", "NA"), server("e", "u")];
  const eu = [server("a", "d", "EU"), server("b", "d", "EU")];
  assert.deepEqual(shown(agree([...eu, ...others])), ["up", { EU: "down: a,b", NA: "up: c,d,e" }]);
});

test("V2: one server cannot decide for a region, nor can a minority of those that speak for it", () => {
  const others = ["c", "d", "e", "f"].map((name) => server(name, "u", "NA"));
  const votes = (...eu: readonly string[]) =>
    shown(agree([...eu.map((vote, i) => server(`eu${i}`, vote, "EU")), ...others]));
  assert.deepEqual(votes("d", "-"), ["up", {}]);
  assert.deepEqual(votes("d", "d", "-", "-"), ["up", {}]);
  assert.deepEqual(votes("d", "d", "-"), ["up", { EU: "down: eu0,eu1", NA: "up: c,d,e,f" }]);
});

test("V2: on a tie between up and down, the common status counts", () => {
  const eu = [server("a", "u", "EU"), server("b", "d", "EU")];
  const na = (vote: string) => ["c", "d", "e"].map((name) => server(name, vote, "NA"));
  assert.deepEqual(shown(agree([...eu, ...na("d")])), ["down", {}]);
  assert.deepEqual(shown(agree([...eu, ...na("u")])), ["up", {}]);
});

test("V2: while a server of a region is silent, another one confirms what both have reported", () => {
  const na = ["c", "d", "e"].map((name) => server(name, "u", "NA"));
  const eu = (vote: string) => server("b", vote, "EU");
  const before = agree([eu("d"), server("a", "d", "EU"), ...na]);
  assert.deepEqual(shown(before), ["up", { EU: "down: a,b", NA: "up: c,d,e" }]);
  const later = (...servers: readonly Server[]) => shown(agree(servers, 5, before));
  const kept = ["up", { EU: "down: b", NA: "up: c,d,e" }];
  // It has ended, or fails its control targets.
  assert.deepEqual(later(eu("d"), ...na), kept);
  assert.deepEqual(later(eu("d"), server("a", "-", "EU"), ...na), kept);
  assert.deepEqual(later(na[0]!, eu("d"), ...na.slice(1)), kept);
  assert.deepEqual(later(eu("u"), ...na), ["up", {}]);
  assert.deepEqual(later(eu("-"), server("a", "-", "EU"), ...na), ["up", {}]);
  assert.deepEqual(later(...na), ["up", {}]);
});

test("V2: a region keeps its status while its servers have yet to read a new configuration", () => {
  const na = ["c", "d", "e"].map((name) => server(name, "u", "NA"));
  const eu = ["a", "b"].map((name) => server(name, "d", "EU"));
  const before = agree([...na, ...eu]);
  const late = eu.map((one) => ({ ...one, digest: "another" }));
  const place = (all: readonly Server[], last?: typeof before) =>
    agree(all, 5, last).get("a")!.places?.["EU"]?.status;
  assert.equal(place([...na, ...late], before), "down");
  assert.equal(place([...na, eu[0]!, late[1]!], before), "down");
  assert.equal(place([...na, ...late]), undefined);
  // What this server finds down itself was no reason before to take it away from all, and is none now.
  const others = [late[1]!, ...na.map((one) => ({ ...one, digest: "another" }))];
  const known = agree([eu[0]!, eu[1]!, ...na]);
  assert.deepEqual(shown(agree([eu[0]!, ...others], 5, known)), shown(known));
  const fresh = agree([server("a", "u", "EU"), server("b", "u", "EU"), ...na]);
  assert.deepEqual(shown(agree([eu[0]!, ...others], 5, fresh)), ["down", {}]);
  assert.deepEqual(shown(agree([eu[0]!], 5, known)), shown(known));
});

test("G3: votes that are still to come may keep the common status", () => {
  const all = (...votes: readonly string[]) => votes.map((vote, i) => server(`ns${i}`, vote));
  const before = agree(all("d", "d", "u", "u"));
  const late = (one: Server): Server => ({ ...one, digest: "another" });
  const [a, b, c, d] = all("d", "d", "u", "u");
  assert.equal(before.get("a")!.common, "up");
  assert.equal(agree([a!, b!, c!, late(d!)], 4, before).get("a")!.common, "up");
  assert.equal(agree([a!, b!, c!, late(d!)], 4).get("a")!.common, "down");
  const [e, f, g] = all("d", "d", "d");
  assert.equal(agree([e!, f!, g!, late(d!)], 4, before).get("a")!.common, "down");
});

test("an isolated server keeps the last statuses of regions, except for targets that it finds down", () => {
  const all = [server("a", "u", "NA"), server("b", "d", "EU"), server("c", "d", "EU")];
  const before = agree([...all, server("d", "u", "NA"), server("e", "u", "NA")]);
  assert.deepEqual(shown(before), ["up", { EU: "down: b,c", NA: "up: a,d,e" }]);
  const alone = [server("a", "u", "NA")];
  assert.deepEqual(shown(agree(alone, 5, before)), shown(before));
  assert.deepEqual(shown(agree([server("a", "d", "NA")], 5, before)), ["down", {}]);
});

test("an endpoint that stayed up for one region does not start slowly when it is up for all", () => {
  const na = (vote: string) => ["c", "d", "e"].map((name) => server(name, vote, "NA"));
  const eu = (vote: string) => ["a", "b"].map((name) => server(name, vote, "EU"));
  const recoveredAt = (first: string) => {
    const up = agree([...eu("u"), ...na("u")]);
    const down = agree([...eu(first), ...na("d")], 5, up);
    return agree([...eu("u"), ...na("u")], 5, down).get("a")!.track.recoveredAt;
  };
  assert.equal(recoveredAt("u"), null);
  assert.equal(recoveredAt("d"), 1);
});

test("for any votes, the majority of servers that can judge decides, equally on every server", () => {
  const paths = fc.option(fc.subarray(["EU", "EU/DE", "NA"], { minLength: 1 }), { nil: undefined });
  const servers = fc.array(fc.record({ vote: fc.constantFrom("u", "d", "-"), paths }), {
    minLength: 2,
    maxLength: 9,
  });
  const contains = (of: readonly string[] | undefined, place: string): boolean =>
    of === undefined || of.some((path) => `${place}/`.startsWith(`${path}/`));
  fc.assert(
    fc.property(servers, fc.nat(), (list, turn) => {
      const all = list.map(({ vote, paths: of }, i) => server(`ns${i}`, vote, ...(of ?? [])));
      const votes = (which: readonly Server[], vote: string) =>
        which.filter((one) => one.vote === vote).length;
      const found = agree(all).get("a")!;
      const isKnown = (votes(all, "u") + votes(all, "d")) * 2 > all.length;
      if (isKnown) {
        assert.equal(found.common, votes(all, "d") > votes(all, "u") ? "down" : "up");
        for (const place of ["EU", "EU/DE", "NA", "default"]) {
          const speaking = all.filter((one) => contains(one.speaksFor, place));
          const [up, down] = [votes(speaking, "u"), votes(speaking, "d")];
          const decides = up + down >= 2 && (up + down) * 2 > speaking.length;
          const isNamed = place === "default" || all.some((one) => one.speaksFor?.includes(place));
          const status = found.places?.[place]?.status ?? found.common;
          const isOwn = decides && isNamed && speaking.length < all.length;
          assert.equal(
            status,
            isOwn && up !== down ? (down > up ? "down" : "up") : found.common,
            place,
          );
        }
        // Another server, which has the reports in another order.
        const first = turn % all.length;
        const others = all.toSpliced(first, 1).reverse();
        assert.deepEqual(shown(agree([all[first]!, ...others])), shown(agree(all)));
      } else {
        // Frozen: what was known stays.
        for (const vote of ["u", "d"]) {
          const before = agree(all.map((one) => ({ ...one, vote })));
          assert.equal(agree(all, all.length, before).get("a")!.common, before.get("a")!.common);
        }
      }
    }),
    { numRuns: 1000 },
  );
});

test("regions that agree with the common status are not listed", () => {
  const speakers = [{ place: "EU", servers: [0, 1] }];
  assert.equal(computePlaceStatuses(speakers, ["u", "u", "u"], ["a", "b", "c"], "up"), undefined);
});
