// SPDX-License-Identifier: Apache-2.0
/** The view Activity. */
import { View } from "../parts/layout.tsx";

export function Activity(_: { parts: readonly string[] }) {
  return <View title="Activity" />;
}
