// SPDX-License-Identifier: Apache-2.0
/** The capabilities that a server needs for XDP, and the drop-in that grants them to the service. */
import { readFileSync } from "node:fs";
import { parseCapabilities, XDP_CAPABILITY_NUMBERS } from "../../../base/system/capabilities.ts";
import type { SystemdFile } from "../units.ts";

export const XDP_CAPABILITIES = Object.keys(XDP_CAPABILITY_NUMBERS);

/** systemd adds each of these lists to that of the unit, and to those of other drop-ins. */
export const XDP_DROP_IN: SystemdFile = {
  path: "system/azimuth.service.d/azimuth-xdp.conf",
  text: `# Written by azimuth for node.xdp. \`azimuth xdp off\` removes it.
[Service]
AmbientCapabilities=${XDP_CAPABILITIES.join(" ")}
CapabilityBoundingSet=${XDP_CAPABILITIES.join(" ")}
SystemCallFilter=bpf
`,
  mode: 0o644,
};

export function hasXdpCapabilities(pid: number): boolean {
  const effective = parseCapabilities(readFileSync(`/proc/${pid}/status`, "latin1"), "CapEff");
  return Object.values(XDP_CAPABILITY_NUMBERS).every((number) => effective.includes(number));
}
