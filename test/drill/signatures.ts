// SPDX-License-Identifier: Apache-2.0
/** The promise that every answer of a signed zone validates, and the actions on keys. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { askSigned, keysOf, keyTag, validate } from "../support/dnssec/validate.ts";
import { CLIENTS } from "./model.ts";
import { Broken, eventually, forAll } from "./patience.ts";
import type { Shape } from "./plan.ts";
import type { Row } from "./row.ts";
import { command, type Server } from "./server.ts";
import { deciders, type World } from "./world.ts";

/** By zone, relative names and types: steered, static, missing, and changed at run time. */
const QUESTIONS = {
  "example.org": ["www A", "www AAAA", "version TXT", "nothing A"],
  "calm.example": ["managed A", "managed AAAA", "www A"],
  "dynamic.example": ["source TXT", "edited TXT", "m A", "zz A"],
  "received.example": ["source TXT", "nothing A"],
  "outside.example": ["@ A", "listed A", "shared A", "@ AAAA", "host A", "made A", "probed A"],
};
const signedZones = ({ outside }: Shape): string[] =>
  Object.keys(QUESTIONS).filter((zone) => outside !== undefined || zone !== "outside.example");
const SEP = 1;

const addressOf = ({ host }: Server) => ({ host: host.v4, port: 53 });

/** Waits until all servers sign, and notes the keys that a parent would trust from then on. */
export async function trustKeys({ shape, servers, model }: World): Promise<void> {
  if (!shape.isSigned) return;
  await eventually("D7", "zones get signed", () =>
    forAll(servers, (server) =>
      forAll(signedZones(shape), async (zone) => {
        const key = (await keysOf(addressOf(server), zone)).find(({ flags }) => flags & SEP);
        if (key !== undefined && !model.anchors.has(zone)) model.anchors.set(zone, key);
        return key === undefined ? `${server.name} has no key of ${zone}` : null;
      }),
    ),
  );
  // A parent gets the DS hours later. A table from before the signing is gone by then.
  await eventually("D7", "signed zones are saved", () =>
    forAll(servers, ({ name, state }) => {
      const file = join(state, "table.azimuth");
      const saved = existsSync(file) ? readFileSync(file) : Buffer.alloc(0);
      const hasAll = [...model.anchors.values()].every(({ key }) => saved.includes(key));
      return hasAll ? null : `the saved table of ${name} lacks a key`;
    }),
  );
  model.isTrusted = true;
}

/** `served`: zones that this process has answered for. Until then it may have nothing to give. */
export async function answersValidate(
  { model, shape }: World,
  server: Server,
  round: number,
  served: Set<string>,
): Promise<void> {
  if (!model.isTrusted) return;
  const zones = signedZones(shape);
  const zone = zones[round % zones.length]!;
  const questions = QUESTIONS[zone];
  const turn = Math.floor(round / zones.length);
  const [label, type] = questions[turn % questions.length].split(" ");
  const client = Object.values(CLIENTS)[Math.floor(turn / questions.length) % 2];
  const name = label === "@" ? zone : `${label}.${zone}`;
  const reply = await askSigned(addressOf(server), name, type, client);
  const keys = await askSigned(addressOf(server), zone, "DNSKEY");
  if (reply === null || keys === null) return;
  const hasData = [reply, keys].every(({ rcode }) => rcode === "NOERROR" || rcode === "NXDOMAIN");
  // A secondary zone expires while its primaries are away.
  if (!hasData && (!served.has(zone) || zone === "received.example")) return;
  // The target of this ALIAS may never have been resolved.
  if (reply.rcode === "SERVFAIL" && label === "made") return;
  served.add(zone);
  const anchor = model.anchors.get(zone);
  const published = keys.answers.filter((one) => one.type === "DNSKEY").map(({ data }) => data);
  const ofKeys = validate(keys, [anchor]);
  const wrong = ofKeys ? `by the key ${keyTag(anchor)}, ${ofKeys}` : validate(reply, published);
  if (wrong === null) return;
  const seen = `${server.name}: ${name} ${type}: ${wrong}`;
  throw new Broken("D7", "every answer of a signed zone validates", seen);
}

/** Signatures of example.org are renewed every few seconds. */
export async function signaturesAreRenewed({ model, servers }: World): Promise<void> {
  if (!model.isTrusted) return;
  const expiryAt = async (server: Server): Promise<number> => {
    const reply = await askSigned(addressOf(server), "example.org", "SOA");
    return reply?.answers.find(({ type }) => type === "RRSIG")?.data.expiration ?? 0;
  };
  const before = Math.min(...(await Promise.all(servers.map(expiryAt))));
  await eventually("D7", "signatures are renewed", () =>
    forAll(servers, async (server) =>
      (await expiryAt(server)) > before ? null : `those of ${server.name} still end at ${before}`,
    ),
  );
}

export const keyActions: readonly Row[] = [
  {
    name: "roll a key",
    fits: (shape) => shape.isSigned === true,
    async run(world, dice) {
      const server = dice.pick(deciders(world));
      if (server === undefined) return false;
      // It is refused while the last rollover lasts, which is no fault.
      const { code } = await command(world, server, ["dnssec", "roll", "example.org", "zsk"]);
      return code === 0;
    },
  },
];
