// SPDX-License-Identifier: Apache-2.0
#include "src/addon/icmp.hh"

#include <netinet/icmp6.h>
#include <netinet/in.h>
#include <netinet/ip_icmp.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <ctime>

namespace azimuth {

namespace {

// Socket buffer size for the replies to all probes in flight. The system may grant less.
constexpr int buffer_octets = 1024 * 1024;
// ICMP_FILTER of <linux/icmp.h>, which cannot be included beside the headers of the C library.
constexpr int icmp_filter_option = 1;

// The descriptor is closed with the object at the latest, so a thread that dies leaves none behind.
class IcmpSocket : public Napi::ObjectWrap<IcmpSocket> {
 public:
  explicit IcmpSocket(const Napi::CallbackInfo& info) : Napi::ObjectWrap<IcmpSocket>(info) {}
  ~IcmpSocket() override { release(); }

  // open(family, is_raw): 0 or an errno.
  Napi::Value Open(const Napi::CallbackInfo& info) {
    release();
    is_v6_ = info[0].As<Napi::Number>().Uint32Value() == 6;
    const bool is_raw = info[1].As<Napi::Boolean>();
    const int type = (is_raw ? SOCK_RAW : SOCK_DGRAM) | SOCK_CLOEXEC | SOCK_NONBLOCK;
    fd_ = is_v6_ ? socket(AF_INET6, type, IPPROTO_ICMPV6) : socket(AF_INET, type, IPPROTO_ICMP);
    if (fd_ < 0) return Napi::Number::New(info.Env(), errno);

    set_option(SOL_SOCKET, SO_TIMESTAMPNS, 1);
    set_option(SOL_SOCKET, SO_RCVBUF, buffer_octets);
    set_option(SOL_SOCKET, SO_SNDBUF, buffer_octets);
    if (is_raw) pass_only_replies();
    return Napi::Number::New(info.Env(), 0);
  }

  // send(address: 16 octets, packet): 0 or an errno.
  Napi::Value Send(const Napi::CallbackInfo& info) {
    const uint8_t* address = info[0].As<Napi::Uint8Array>().Data();
    const auto packet = info[1].As<Napi::Uint8Array>();

    sockaddr_in v4 = {};
    sockaddr_in6 v6 = {};
    v4.sin_family = AF_INET;
    v6.sin6_family = AF_INET6;
    std::memcpy(&v4.sin_addr, address, sizeof v4.sin_addr);
    std::memcpy(&v6.sin6_addr, address, sizeof v6.sin6_addr);

    const auto* to = is_v6_ ? reinterpret_cast<sockaddr*>(&v6) : reinterpret_cast<sockaddr*>(&v4);
    const socklen_t size = is_v6_ ? sizeof v6 : sizeof v4;
    const ssize_t sent = sendto(fd_, packet.Data(), packet.ElementLength(), 0, to, size);
    return Napi::Number::New(info.Env(), sent < 0 ? errno : 0);
  }

  // receive(packet, age: Float64Array): the size of the next packet, or -1 if there is none. age[0]
  // receives the milliseconds that the packet has waited in the socket.
  Napi::Value Receive(const Napi::CallbackInfo& info) {
    auto packet = info[0].As<Napi::Uint8Array>();
    iovec buffer = {packet.Data(), packet.ElementLength()};
    alignas(cmsghdr) char control[CMSG_SPACE(sizeof(timespec))];
    msghdr message = {};
    message.msg_iov = &buffer;
    message.msg_iovlen = 1;
    message.msg_control = control;
    message.msg_controllen = sizeof control;

    const ssize_t size = recvmsg(fd_, &message, 0);
    if (size >= 0) info[1].As<Napi::Float64Array>().Data()[0] = age_ms(message);
    return Napi::Number::New(info.Env(), static_cast<double>(size));
  }

  void Close(const Napi::CallbackInfo&) { release(); }

 private:
  // Ignores failures, because the socket works without any of these options.
  template <typename T>
  void set_option(int level, int name, const T& value) const {
    setsockopt(fd_, level, name, &value, sizeof value);
  }

  // A raw socket would get all ICMP messages of the machine.
  void pass_only_replies() const {
    // A set bit of the IPv4 filter blocks that type of message.
    if (!is_v6_) return set_option(SOL_RAW, icmp_filter_option, ~(uint32_t{1} << ICMP_ECHOREPLY));
    icmp6_filter filter;
    ICMP6_FILTER_SETBLOCKALL(&filter);
    ICMP6_FILTER_SETPASS(ICMP6_ECHO_REPLY, &filter);
    set_option(IPPROTO_ICMPV6, ICMP6_FILTER, filter);
  }

  // Milliseconds since Linux received the message, or 0 if it has no timestamp.
  static double age_ms(const msghdr& message) {
    const cmsghdr* head = CMSG_FIRSTHDR(&message);
    if (head == nullptr || head->cmsg_type != SCM_TIMESTAMPNS) return 0;

    timespec arrived = {};
    timespec now = {};
    std::memcpy(&arrived, CMSG_DATA(head), sizeof arrived);
    clock_gettime(CLOCK_REALTIME, &now);
    return std::max(0.0, static_cast<double>(now.tv_sec - arrived.tv_sec) * 1e3 +
                             static_cast<double>(now.tv_nsec - arrived.tv_nsec) / 1e6);
  }

  void release() {
    if (fd_ >= 0) close(fd_);
    fd_ = -1;
  }

  int fd_ = -1;
  bool is_v6_ = false;
};

}  // namespace

Napi::Function define_icmp_socket(Napi::Env env) {
  return IcmpSocket::DefineClass(env, "IcmpSocket",
                                 {IcmpSocket::InstanceMethod<&IcmpSocket::Open>("open"),
                                  IcmpSocket::InstanceMethod<&IcmpSocket::Send>("send"),
                                  IcmpSocket::InstanceMethod<&IcmpSocket::Receive>("receive"),
                                  IcmpSocket::InstanceMethod<&IcmpSocket::Close>("close")});
}

}  // namespace azimuth
