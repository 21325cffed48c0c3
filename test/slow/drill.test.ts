// SPDX-License-Identifier: Apache-2.0
/** The plans with which the drill has found faults. */
import { globSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { testPlans } from "../drill/test-plans.ts";

const files = globSync(join(import.meta.dirname, "../drill/cases/*.json")).sort();
testPlans(
  files.map((file) => [
    basename(file, ".json").replaceAll("-", " "),
    JSON.parse(readFileSync(file, "utf8")),
  ]),
);
