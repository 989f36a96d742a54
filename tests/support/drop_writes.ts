/**
 * A Perl program. It shuts down the ext4 file system of the folder in the first argument, without
 * writing its data or its journal: EXT4_IOC_SHUTDOWN with EXT4_GOING_FLAGS_NOLOGFLUSH. It refuses
 * every file system but that of the loop device in the second argument.
 */
export const DROP_WRITES = `open(my $root, "<", $ARGV[0]) or die "$ARGV[0]: $!";
(stat $root)[0] == (stat $ARGV[1])[6] or die "$ARGV[0] is not on $ARGV[1]";
ioctl($root, 0x8004587d, my $flags = pack("L", 2)) or die "shutdown: $!"`;
