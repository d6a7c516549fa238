# Completion of topicfs for bash. The settings are asked of the binary itself.

_topicfs_settings()
{
	"$1" broker --help 2>/dev/null | sed -n 's/^  \([a-z_.]*=\).*/\1/p'
}

_topicfs()
{
	local cur prev command commands options
	local actions='cat write ls mkdir rmdir rm chmod chown'
	cur=${COMP_WORDS[COMP_CWORD]}
	prev=${COMP_WORDS[COMP_CWORD - 1]}
	commands='broker mount cert rescue restore verify dump file work reload bench top http kafka'
	commands+=' init pipe prepare-stop health sandbox'
	COMPREPLY=()

	if ((COMP_CWORD == 1)); then
		mapfile -t COMPREPLY < <(compgen -W "$commands help --help --version" -- "$cur")
		return
	fi
	command=${COMP_WORDS[1]}

	case $prev in
	--mount | --data | --dir | --certs)
		compopt -o filenames 2>/dev/null
		mapfile -t COMPREPLY < <(compgen -d -- "$cur")
		return
		;;
	--config | --client-ca | --security | --tokens | --tls-cert | --tls-key | --*-file)
		compopt -o filenames 2>/dev/null
		mapfile -t COMPREPLY < <(compgen -f -- "$cur")
		return
		;;
	--set)
		compopt -o nospace 2>/dev/null
		mapfile -t COMPREPLY < <(compgen -W "$(_topicfs_settings "${COMP_WORDS[0]}")" -- "$cur")
		return
		;;
	--format)
		mapfile -t COMPREPLY < <(compgen -W 'lines json' -- "$cur")
		return
		;;
	--log-level)
		mapfile -t COMPREPLY < <(compgen -W 'debug info warn error' -- "$cur")
		return
		;;
	--bucket | --bootstrap | --name | --node | --rack | --interval | --count | --pairs | --seconds | --listen | --cluster | --days | --uids | --gids | \
		--advertise | --idle-timeout | --jobs | --batch | --attempts | --max-failures | --from | --snapshot | --remove | --url | --user)
		return
		;;
	esac

	case $command in
	init) options='--add --help' ;;
	broker) options='--dir --mount --data --socket --kafka --http --users --client-ca --security --tokens --anonymous --max-connections --tls-cert --tls-key --advertise --node --rack --listen --cluster --certs --config --set --log-level --from-env --help' ;;
	mount) options='--mount --allow-other --bootstrap --bucket --snapshot --certs --name --config --set --log-level --from-env --help' ;;
	cert) options='--days --uids --gids --help' ;;
	rescue) options='--yes --from --ignore-bucket --config --set --help' ;;
	restore) options='--from --data --list --snapshot --copy --drop-damaged --keep-damaged --take-over --remove --yes --config --set --help' ;;
	verify) options='--snapshot --config --set --help' ;;
	work) options='--mount --data --socket --jobs --renew --once --batch --format --attempts --allow-unread --dead-letters --max-failures --help' ;;
	pipe) options='--mount --data --socket --format --once --batch --attempts --allow-unread --dead-letters --max-failures --help' ;;
	sandbox) options='--config --set --log-level --anonymous --no-mount --help' ;;
	health) options='--timeout --print-ok --help' ;;
	top) options='--mount --interval --count --help' ;;
	http) options='--data --socket --mount --listen --users --client-ca --security --tokens --anonymous --max-connections --memory-budget --tls-cert --tls-key --idle-timeout --help' ;;
	kafka) options='--data --socket --mount --listen --advertise --direct --users --client-ca --security --tokens --anonymous --max-connections --memory-budget --tls-cert --tls-key --help' ;;
	bench) options='--dir --pairs --seconds --help' ;;
	*) options='--help' ;;
	esac
	case $command in
	mount | file | work | pipe | health | top)
		options+=' --url --token-file --user --password-file --ca-file --cert-file --key-file'
		;;
	esac
	if [[ $cur == -* ]]; then
		mapfile -t COMPREPLY < <(compgen -W "$options" -- "$cur")
		return
	fi
	case $command in
	reload | prepare-stop)
		compopt -o filenames 2>/dev/null
		mapfile -t COMPREPLY < <(compgen -d -- "$cur")
		;;
	file)
		if ((COMP_CWORD == 2)); then
			compopt -o filenames 2>/dev/null
			mapfile -t COMPREPLY < <(compgen -d -W "${TOPICFS_URL:+$actions}" -- "$cur")
		elif [[ ! " ${COMP_WORDS[*]:2:COMP_CWORD-2} " =~ \ (${actions// /|})\  ]]; then
			mapfile -t COMPREPLY < <(compgen -W "$actions" -- "$cur")
		fi
		;;
	bench)
		mapfile -t COMPREPLY < <(compgen -W 'append bulk read fsync' -- "$cur")
		;;
	verify | top | health)
		compopt -o filenames 2>/dev/null
		mapfile -t COMPREPLY < <(compgen -d -- "$cur")
		;;
	dump)
		compopt -o filenames 2>/dev/null
		mapfile -t COMPREPLY < <(
			compgen -d -- "$cur"
			compgen -f -X '!*.meta' -- "$cur"
		)
		;;
	esac
}

complete -F _topicfs topicfs
