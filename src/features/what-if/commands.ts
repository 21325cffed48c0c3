// SPDX-License-Identifier: Apache-2.0
/** The commands that try a configuration before it is in force. */
import { color, config, configArgument, json, type VerbRow } from "../../terminal/verb-rows.ts";

export const trialVerbs = [
  {
    name: "what-if",
    summary: "show what a new configuration would change for clients",
    doc: "Compares a new configuration with the present one: the share of each POP before and after, the clients that move, and the POPs that would be too full. It needs no running server and changes nothing. Clients are networks of the maps, weighted by their number of IPv4 addresses, unless --queries gives others.",
    arguments: [{ name: "new", required: true, doc: "New configuration file." }],
    options: [
      {
        flags: "--queries <file>",
        doc: "Clients to look at: a packet capture (pcap, pcapng), or a text with an IP address or network in each line, and optionally a count.",
      },
      {
        flags: "--load <n>",
        doc: "Load of all clients together, in the unit of `capacity`. Shows how full the POPs get.",
      },
      { flags: "--down <subjects>", doc: "POPs, pools or endpoints that are down, with commas." },
      {
        flags: "--at <time>",
        doc: "Compare both at that time, with the POPs, pools and endpoints that are `active` then; in UTC if no time zone is given.",
      },
      {
        flags: "--max-moved <percent>",
        doc: "End with exit code 1 if more clients than this would move.",
      },
      config,
      json,
      color,
    ],
    negative: "a configuration has an error, or more clients would move than --max-moved allows",
    examples: [
      { line: "azimuth what-if new.yaml", doc: "compare new.yaml with the configuration in use" },
      {
        line: "azimuth what-if new.yaml --load 80000 --down fra",
        doc: "the same at a load of 80,000, while the POP fra is down",
      },
      {
        line: "azimuth what-if new.yaml --max-moved 5",
        doc: "refuse a change, such as a new geographic database, that moves more than 5 % of clients",
      },
    ],
  },
  {
    name: "test",
    summary: "check the expectations that belong to a configuration",
    doc: "Reads expectations such as `clients of EU/DE are served from fra` from a file beside the configuration, and checks each. It needs no running server and changes nothing.",
    arguments: [configArgument],
    options: [
      {
        flags: "--file <file>",
        doc: "File with the expectations. Default: `azimuth.tests.yaml` for `azimuth.yaml`.",
      },
      config,
      json,
      color,
    ],
    negative: "an expectation does not hold, or a file has an error",
    examples: [
      { line: "azimuth test azimuth.yaml", doc: "check all expectations in azimuth.tests.yaml" },
    ],
  },
] as const satisfies readonly VerbRow[];
