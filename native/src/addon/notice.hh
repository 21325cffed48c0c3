// SPDX-License-Identifier: Apache-2.0
//
// One datagram to a Unix socket, which Node has none of: what a service tells systemd.
#pragma once
#include <string_view>

namespace azimuth {

// `path` begins with @ for a name that is no file. Never waits. Gives 0 or an errno.
int send_notice(std::string_view path, std::string_view text);

}  // namespace azimuth
