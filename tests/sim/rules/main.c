/*
 * The scripts of this folder are one program, because each would link a whole broker. The program
 * has a symbolic link for each NAME.c, and runs the main() of the name that it was started with.
 */
#include <dlfcn.h>
#include <errno.h>
#include <stdio.h>

int main(int argc, char **argv)
{
	int (*script_main)(int argc, char **argv);
	char symbol[128];

	snprintf(symbol, sizeof(symbol), "main_of_%s", program_invocation_short_name);
	script_main = dlsym(RTLD_DEFAULT, symbol);
	if (script_main)
		return script_main(argc, argv);
	fputs("start this program through one of the links in its directory\n", stderr);
	return 2;
}
