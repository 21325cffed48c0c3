// SPDX-License-Identifier: Apache-2.0
/** Fields for an address with a port, such as `192.0.2.1:53`. */
import * as z from "zod";
import { pushFieldIssue } from "../../../steering/resource/fields.ts";
import { parseDnsListen, parseListen, parsePeerAddress } from "../listen.ts";

/** An address on which this server listens. `*` means all addresses, and port 0 any free port. */
export const listenField = (doc: string, usualPort?: string) =>
  addressField(doc, false, (text) => parseListen(text, usualPort));

/** An entry of `node.listen`. */
export const dnsListenField = (doc: string) => addressField(doc, false, parseDnsListen);

/** The address of another program. `*` and port 0 are rejected. */
export const reachableField = (doc: string) => addressField(doc, true, parseListen);

/** Another server of a cluster, which may have a host name. Its decoder refuses `*` and port 0. */
export const peerField = (doc: string) =>
  z
    .string()
    .check((context) => {
      const { value } = context;
      const listen = parseListen(value, "5301");
      if (typeof listen !== "string" || parsePeerAddress(value) !== null) return;

      const lacksPort = parsePeerAddress(`${value}:5301`) !== null && !value.includes(":");
      pushFieldIssue(
        context,
        "CONFIG_LISTEN",
        lacksPort ? `${value} has no port; write ${value}:5301` : listen,
      );
    })
    .meta({ description: doc, "x-type": "host:port" });

function addressField(doc: string, mustBeReachable: boolean, parse: typeof parseDnsListen) {
  return z
    .string()
    .check((context) => {
      const listen = parse(context.value);
      if (typeof listen === "string") pushFieldIssue(context, "CONFIG_LISTEN", listen);
      else if (mustBeReachable && (listen[0]?.every || listen[0]?.port === 0)) {
        pushFieldIssue(context, "CONFIG_LISTEN", "not an address and port that can be reached");
      }
    })
    .meta({ description: doc, "x-type": "address:port" });
}
