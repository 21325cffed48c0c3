// SPDX-License-Identifier: Apache-2.0
/**
 * The schema of `node.anycast`: when the anycast address of this server is announced, and by which
 * BGP daemon.
 */
import * as z from "zod";
import { deferStrictObject } from "../../../base/common/deferred-object.ts";
import {
  addressField,
  idField,
  integer,
  nameField,
  oneOf,
  pathField,
  pattern,
  prefixField,
} from "../../../steering/resource/fields.ts";
import { reachableField } from "./schema-listen.ts";

export const anycastFields = deferStrictObject(() => ({
  through: oneOf(
    ["bird", "gobgp", "exabgp", "command"],
    "BGP daemon that `azimuth announce` controls, or `command` for a program of your own. Without it nothing is announced.",
  ).optional(),
  prefixes: z.array(prefixField).max(64).default([]).meta({
    description: "Networks to announce. They contain the anycast addresses of `listen`.",
    "x-type": "list of prefixes",
  }),
  protocols: z
    .array(pattern(/^[A-Za-z_]\w{0,63}$/, "write the name of a protocol in BIRD's configuration"))
    .max(16)
    .default([])
    .meta({
      description:
        "BIRD: protocols of type `static` with the routes of `prefixes`. They are enabled to announce them, and disabled to withdraw them.",
      "x-type": "list of names",
    }),
  socket: pathField("BIRD: path of its control socket.").default("/run/bird/bird.ctl"),
  api: reachableField("GoBGP: address of its API.").default("127.0.0.1:50051"),
  nextHopV6: addressField(
    6,
    "GoBGP, ExaBGP: next hop of the IPv6 prefixes, for a BGP session over IPv4. The local address of the session if not given.",
  ).optional(),
  command: pathField(
    "Program that is called with `announce` or `withdraw` and the prefixes, and again every 10 seconds.",
  ).optional(),
  ask: nameField(
    "Zone whose SOA is queried to test the server; the first zone if not given.",
  ).optional(),
  downSecs: integer({
    min: 0,
    max: 3600,
    unit: "seconds",
    doc: "How long the test must fail before the address is withdrawn.",
  }).default(3),
  upSecs: integer({
    min: 0,
    max: 86_400,
    unit: "seconds",
    doc: "How long the test must succeed before the address is announced again.",
  }).default(10),
  sites: z
    .record(
      idField,
      reachableField(
        "Address on which this site reports to the other sites whether it is announced.",
      ),
    )
    .default({})
    .meta({
      description:
        "All servers with these prefixes, including this one: `{ ns1: 192.0.2.1:5302, ns2: 198.51.100.1:5302 }`. Must be the same on all servers. The names are those in `node.name`.",
      "x-type": "mapping of names to address:port",
    }),
  keepAnnounced: integer({
    min: 1,
    max: 1000,
    doc: "With `sites`: a server that still answers is withdrawn only while at least this number of others are announced.",
  }).default(1),
})).meta({ description: "Anycast: addresses that a BGP daemon announces (docs/anycast.md)." });
