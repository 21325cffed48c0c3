// SPDX-License-Identifier: Apache-2.0
/** What every probe plug-in's README must hold. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { parse } from "yaml";
import type { ProbePlugin } from "../../../../src/steering/plugins/probe.ts";
import {
  PROBE_KEY_KINDS,
  probeFields,
} from "../../../../src/steering/resource/schema/schema-probes.ts";

/** Its table has the options of its kinds; examples are valid probes of its kinds, of each at least one. */
export function assertReadme(plugin: ProbePlugin): void {
  const file = new URL(
    `../../../../src/steering/plugins/probe-${plugin.kinds[0]}/README.md`,
    import.meta.url,
  );
  const text = readFileSync(file, "utf8");
  for (const heading of ["Description", "Options", "Examples", "Metrics", "Faults"]) {
    assert.ok(text.includes(`**${heading}`), heading);
  }
  const own = Object.entries(PROBE_KEY_KINDS).filter(([, kinds]) =>
    plugin.kinds.some((kind) => kinds.includes(kind)),
  );
  for (const key of own.map(([key]) => key)) {
    assert.match(text, new RegExp(`\\| \`${key}\` \\|`));
  }
  const examples = [...text.matchAll(/```yaml\n([\s\S]*?)```/g)].map(([, yaml]) =>
    parse(yaml ?? ""),
  );
  const shown = examples.flatMap(({ probes }) =>
    Object.values(probes).map((probe) => probeFields.parse(probe).kind),
  );
  assert.deepEqual(new Set(shown), new Set(plugin.kinds));
}
