# New versions of images, and replicas.
compose pull pulled #! 1
publish 1 && compose pull -q && compose up -d >/dev/null && variable pulled V #> 1
publish 2 && compose up -d && variable pulled V #> 1
compose pull && compose up -d && variable pulled V #> 2
compose build -q --build-arg WORD=second >/dev/null && compose up -d && variable built WORD #> second
sed -i s/first/third/ Dockerfile && compose up -d && variable built WORD #> second
compose up -d --build >/dev/null && variable built WORD #> third
compose up -d --scale built=2 built && compose ps -q built | wc -l #> 2
compose exec --index 2 built touch /mark && compose exec --index 1 built test -e /mark #! 1
compose up -d --force-recreate --scale built=2 built && compose exec --index 2 built test -e /mark #! 1
