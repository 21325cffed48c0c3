// SPDX-License-Identifier: Apache-2.0
/**
 * Controls the BGP daemon ExaBGP through standard input and output. ExaBGP runs `azimuth announce`
 * as a child process, reads commands from it, and ends each reply with `done` or `error`.
 *
 * `done` proves little: it also follows a route that no neighbour accepts. So the state is read
 * from the routes that ExaBGP has for its neighbours.
 */
import { createInterface } from "node:readline";
import type { Readable } from "node:stream";
import type { AnycastConfig, AnycastPrefix } from "../../state/config/node/anycast.ts";
import { type Holding, type Route, summarizeAnnounced } from "./daemon.ts";

/** Sends a command, and returns the lines of the reply. Rejects if ExaBGP refuses it. */
export type Ask = (command: string) => Promise<readonly string[]>;

/** How long ExaBGP may take for a reply. Milliseconds. */
const REPLY_MS_MAX = 5000;
/**
 * With `api.ack = false` the end of a reply is not marked, so it counts as complete after this
 * time. Milliseconds.
 */
const UNMARKED_REPLY_MS = 1000;

const NO_NEXT_HOP =
  "ExaBGP has no IPv6 next hop on a session over IPv4: add a neighbor with an IPv6 address, or set node.anycast.nextHopV6";

export function createExabgp(
  { prefixes, nextHopV6 }: Pick<AnycastConfig, "prefixes" | "nextHopV6">,
  ask: Ask,
): Route {
  let configuration = "";
  // The outcome of the last `set`: "some" while it runs or if it failed, and null before the first.
  let confirmed: Holding | null = null;

  const announce = async ({ family, text }: AnycastPrefix): Promise<unknown> => {
    const nextHop = family === 6 ? nextHopV6 : "self";
    if (nextHop !== undefined) return ask(`announce route ${text} next-hop ${nextHop}`);

    // Version 4 accepts `self` for any session, and then sends broken updates for both families. So
    // only the IPv6 neighbours are addressed.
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

      const routedPrefixes = (await ask("show adj-rib out extensive")).map(parseRoutePrefix);
      const holding = summarizeAnnounced(prefixes.map(({ text }) => routedPrefixes.includes(text)));
      // That option is not known before the first `set`, so an empty list proves nothing.
      return holding === "none" && confirmed === null ? null : holding;
    },
    async set(announced) {
      confirmed = "some";
      if (announced || configuration === "") {
        configuration = (await ask("show neighbor configuration")).join("\n");
      }

      const results = await Promise.allSettled(prefixes.map(announced ? announce : withdraw));
      const failure = results.find((result) => result.status === "rejected");
      if (failure !== undefined) throw failure.reason;
      confirmed = announced ? "all" : "none";
    },
  };
}

/**
 * Extracts the prefix from a line such as `neighbor 192.0.2.1 local-ip … ipv4 unicast
 * 198.51.100.0/24 next-hop self`.
 */
function parseRoutePrefix(line: string): string | undefined {
  return /^neighbor .* family-allowed \S+ ipv[46] unicast (\S+)/.exec(line)?.[1];
}

/**
 * Returns a function that sends commands to ExaBGP. It sends one at a time, since a reply does not
 * name its command.
 */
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
        lines.off("line", onLine).off("close", close);
        if (failure === null) resolve(reply);
        else reject(new Error(`ExaBGP ${failure}`));
      };
      const close = (): void => end("has ended");

      const onLine = (line: string): void => {
        const endMark = /^(?:\{ "answer": ")?(done|error)\b/.exec(line)?.[1];
        if (endMark === undefined) return void reply.push(line);
        marksReplies = true;
        end(endMark === "done" ? null : `has refused "${command}"; its log says why`);
      };

      const timer = marksReplies
        ? setTimeout(end, REPLY_MS_MAX, "does not answer")
        : setTimeout(end, UNMARKED_REPLY_MS, null);
      lines.on("line", onLine).on("close", close);
      write(`${command}\n`);
    });

  let previousCommand: Promise<unknown> = Promise.resolve();
  return (command) => {
    const reply = previousCommand.then(() => ask(command));
    previousCommand = reply.catch(() => {});
    return reply;
  };
}
