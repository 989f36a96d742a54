.output /dev/null
pragma key='secret';
.output stdout
