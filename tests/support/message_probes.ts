/** Two programs that show which messages arrive where. They run in any network namespace. */

export const PORT = 7000;
/** Appends each TCP or UDP message to a file. */
export const LISTEN =
  `perl -MIO::Socket::IP -MIO::Select -e 'open(LOG, ">>", shift); select(LOG); $| = 1;
  @at = (LocalHost => "::", LocalPort => ${PORT}, V6Only => 0, GetAddrInfoFlags => 0);
  $tcp = IO::Socket::IP->new(@at, Listen => 9) or die $!;
  $udp = IO::Socket::IP->new(@at, Proto => "udp") or die $!;
  print "listens\\n";
  while (@ready = IO::Select->new($tcp, $udp)->can_read) {
    for (@ready) { ($_ == $tcp ? $tcp->accept : $udp)->recv($text, 99); print $text }
  }'`;
/** Sends the line `SENDER PROTOCOL WAY` along each `PROTOCOL,WAY,ADDRESS,PORT`, all at once. */
export const SEND = `perl -MIO::Socket::IP -e '$sender = shift; for (@ARGV) { next if fork; alarm 2;
    ($protocol, $way, $address, $port) = split(/,/);
    $s = IO::Socket::IP->new(PeerHost => $address, PeerPort => $port, Proto => $protocol,
      GetAddrInfoFlags => 0) or exit;
    $s->setsockopt(41, 19, 0) if $way eq "link"; # No multicast to the sender itself.
    $s->send($port != 53 ? "$sender $protocol $way\\n" :
      pack("n6 (C/a)*", 1, 256, 1, 0, 0, 0, "$sender-$way", "test", "") . pack("n2", 1, 1));
    $s->recv($answer, 99) if $port == 53;
    exit }
  1 while wait > 0'`;
