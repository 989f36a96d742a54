# What the scripts use. COMPOSE is Docker Compose or "fleet compose", and only fleet reads FLEET_*.
compose() { $COMPOSE "$@"; }
laptop() { FLEET_HOST=$REMOTE FLEET_TOKEN=$ADMINISTRATOR "$@"; }
deployer() { FLEET_HOST=$REMOTE FLEET_TOKEN=$DEPLOYER "$@"; }

# Prints the variable $2 of the service $1.
variable() { compose exec $1 sh -c "echo \$$2"; }

starts_of() { compose logs $1 | grep -c ready; }

# Prints some fields of a JSON text.
fields() { grep -oE "\"($(IFS='|' && echo "$*"))\":[^,}]*" | sort; }

# Repeats a command until it prints the text $1.
eventually() {
  for _ in $(seq 100); do [ "$("${@:2}")" = "$1" ] && break || sleep 0.1; done
  "${@:2}"
}

# Presses Ctrl-C once a command of Compose has printed the text $1.
interrupted_at() {
  set -m
  $COMPOSE "${@:2}" >out &
  eventually "$1" grep -so "$1" out >/dev/null
  kill -INT $! && wait $!
}

# Pushes a version of the project's image, as another machine would: this engine's tag stays.
publish() {
  local image=127.0.0.1:5001/$NAME old
  old=$(docker images -q $image:latest)
  printf 'FROM busybox:latest\nENV V=%s OF=%s\n' $1 $NAME | docker build -qt $image - && docker push $image &&
    if [ -n "$old" ]; then docker tag $old $image; else docker rmi $image; fi
} >/dev/null
