// SPDX-License-Identifier: Apache-2.0
/**
 * ExaBGP by standard input and output: it runs `azimuth announce` as one of its processes, reads its
 * commands, and ends each reply with `done` or `error`.
 *
 * `done` proves little: it also follows a route that no neighbour takes. So the state is read from
 * the routes that ExaBGP has for its neighbours.
 */
import { createInterface } from "node:readline";
import type { Readable } from "node:stream";
import type { AnycastConfig, AnycastPrefix } from "../../state/config/node/anycast.ts";
import { type Holding, holdingOf, type Route } from "./daemon.ts";

/** Sends a command, and gives the lines of the reply. Rejects if ExaBGP refuses it. */
export type Ask = (command: string) => Promise<readonly string[]>;

/** How long ExaBGP may take for a reply. Milliseconds. */
const REPLY_MS_MAX = 5000;
/** With `api.ack = false` nothing marks the end of a reply, and this time ends it. Milliseconds. */
const UNMARKED_REPLY_MS = 1000;

const NO_NEXT_HOP =
  "ExaBGP has no IPv6 next hop on a session over IPv4: add a neighbor with an IPv6 address, or set node.anycast.nextHopV6";

export function createExabgp(
  { prefixes, nextHopV6 }: Pick<AnycastConfig, "prefixes" | "nextHopV6">,
  ask: Ask,
): Route {
  let configuration = "";
  let confirmed: Holding | null = null;

  const announce = async ({ family, text }: AnycastPrefix): Promise<unknown> => {
    const nextHop = family === 6 ? nextHopV6 : "self";
    if (nextHop !== undefined) return ask(`announce route ${text} next-hop ${nextHop}`);
    // Version 4 takes `self` for any session, and then sends broken updates for both families.
    const neighbors = configuration.match(/^neighbor \S*:\S*/gm);
    if (neighbors === null) throw new Error(NO_NEXT_HOP);
    return ask(`${neighbors.join(" , ")} announce route ${text} next-hop self`);
  };
  // Version 5 refuses a next hop that it cannot find, although a withdrawal needs none.
  const withdraw = ({ family, text }: AnycastPrefix): Promise<unknown> =>
    ask(`withdraw route ${text} next-hop ${family === 6 ? "::" : "self"}`);

  return {
    pollMs: 0,
    async read() {
      // With this option ExaBGP keeps no list of routes.
      if (configuration.includes("adj-rib-out false;")) return confirmed;
      const found = (await ask("show adj-rib out extensive")).map(prefixIn);
      const holding = holdingOf(prefixes.map(({ text }) => found.includes(text)));
      // Before the first order that option is not known, so an empty list proves nothing.
      return holding === "none" && confirmed === null ? null : holding;
    },
    async set(announced) {
      confirmed = "some";
      if (announced || configuration === "") {
        configuration = (await ask("show neighbor configuration")).join("\n");
      }
      const results = await Promise.allSettled(prefixes.map(announced ? announce : withdraw));
      const failure = results.find((one) => one.status === "rejected");
      if (failure !== undefined) throw failure.reason;
      confirmed = announced ? "all" : "none";
    },
  };
}

/** `neighbor 192.0.2.1 local-ip … ipv4 unicast 198.51.100.0/24 next-hop self` */
function prefixIn(line: string): string | undefined {
  return /^neighbor .* family-allowed \S+ ipv[46] unicast (\S+)/.exec(line)?.[1];
}

/** One command at a time, since a reply does not name its command. */
export function connectExabgp(input: Readable, write: (text: string) => void): Ask {
  const lines = createInterface({ input });
  let isClosed = false;
  let marksReplies = false;
  lines.once("close", () => {
    isClosed = true;
  });
  const ask: Ask = (command) =>
    new Promise((resolve, reject) => {
      if (isClosed) return reject(new Error("ExaBGP has ended"));
      const reply: string[] = [];
      const end = (failure: string | null): void => {
        clearTimeout(timer);
        lines.off("line", take).off("close", close);
        if (failure === null) resolve(reply);
        else reject(new Error(`ExaBGP ${failure}`));
      };
      const close = (): void => end("has ended");
      const take = (line: string): void => {
        const last = /^(?:\{ "answer": ")?(done|error)\b/.exec(line)?.[1];
        if (last === undefined) return void reply.push(line);
        marksReplies = true;
        end(last === "done" ? null : `has refused "${command}"; its log says why`);
      };
      const timer = marksReplies
        ? setTimeout(end, REPLY_MS_MAX, "does not answer")
        : setTimeout(end, UNMARKED_REPLY_MS, null);
      lines.on("line", take).on("close", close);
      write(`${command}\n`);
    });
  let last: Promise<unknown> = Promise.resolve();
  return (command) => {
    const reply = last.then(() => ask(command));
    last = reply.catch(() => {});
    return reply;
  };
}
